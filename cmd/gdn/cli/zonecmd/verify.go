package zonecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/nameserver"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/zoneverify"
	"github.com/guardyn-edge/guardyn/edge/alias"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxExpectedShown limits the names printed for each kind of expected difference.
const maxExpectedShown = 10

func (a *Commands) verifyCommand() *cobra.Command {
	var (
		o         zoneverify.Options
		names     []string
		resolvers string
	)
	cmd := a.JSONFlag(a.APICommand("verify NAME --against HOST[:PORT]", "Compare a zone's saved records with another name server's answers", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			z, err := savedRecords(ctx, c, args[0])
			if err != nil {
				return err
			}
			for _, text := range names {
				name, err := zone.ParseOwnerIn(z.Name, text)
				if err != nil {
					return fmt.Errorf("--name: %w", err)
				}
				o.Names = append(o.Names, name)
			}
			servers, err := a.AliasResolvers(resolvers)
			if err != nil {
				return err
			}
			o.Resolve = alias.Lookup(servers)
			o.Saved = func(ctx context.Context, apex zone.Name) (*zone.Zone, error) {
				other, err := savedRecords(ctx, c, apex.String())
				if e, ok := errors.AsType[*client.Error](err); ok && (e.Status == http.StatusNotFound || e.Status == http.StatusForbidden) {
					return nil, nil
				}
				return other, err
			}
			line := a.NewProgressLine()
			o.Progress = func(done, total int) { line.Show("%s: %d of %d queries", o.Address, done, total) }
			report, err := zoneverify.Run(ctx, z, o)
			line.Done()
			if err != nil {
				return withFix(err)
			}
			return a.printVerification(z.Name, report)
		}))
	cmd.Long = `Query the current provider's name server for every saved name and type, and compare its answers
with those that nodes would give. The zone does not need to be published.

To find records that an import missed, the command also queries common types, wildcards and
well-known names such as www and _dmarc. It cannot find other names unless you pass --name.

The exit code is 1 if there is a difference. Differences in the SOA, the apex NS records, TTLs,
proxied names and aliases are expected, and are only explained. An alias whose target has no
address is a difference.`
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		switch {
		case o.Address == "":
			return cmdutil.Usagef(cmd, "--against is required; name one of the current provider's name servers")
		case o.Rate < 0:
			return cmdutil.Usagef(cmd, "--rate must not be negative")
		case o.Timeout <= 0:
			return cmdutil.Usagef(cmd, "--timeout must be positive")
		}
		return nil
	}
	flags := cmd.Flags()
	flags.Var((*serverValue)(&o.Address), "against", "the provider's name server, as `HOST[:PORT]`")
	flags.StringSliceVar(&names, "name", nil, "also look for these `NAMES` at the provider")
	flags.StringVar(&resolvers, "alias-resolvers", "", cmdutil.AliasResolversUsage+" ($"+cmdutil.EnvAliasResolvers+")")
	flags.IntVar(&o.Rate, "rate", 200, "send at most `N` queries per second; 0 means no limit")
	flags.Var(cmdutil.DurationFlag(&o.Timeout, 2*time.Second), "timeout", "how long to wait for each response")
	return cmd
}

// serverValue is a flag that holds a name server's address.
type serverValue string

func (v *serverValue) Set(text string) error {
	address, err := nameserver.ParseAddress(text)
	*v = serverValue(address)
	return err
}

func (v *serverValue) Type() string   { return "address" }
func (v *serverValue) String() string { return string(*v) }

// withFix adds the hint that a name server error carries.
func withFix(err error) error {
	if failure, ok := errors.AsType[*nameserver.Error](err); ok {
		return cmdutil.Hint(err, "%s", failure.Fix)
	}
	return err
}

// savedRecords reads a zone's records in one request, so that they are consistent.
func savedRecords(ctx context.Context, c *client.Client, name string) (*zone.Zone, error) {
	apex, err := zoneApex(ctx, c, name)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	if err := c.ExportZone(ctx, &text, name); err != nil {
		return nil, err
	}
	file, err := zone.ReadZoneFile(&text, apex)
	if err != nil {
		return nil, fmt.Errorf("read the saved records of %s: %w", apex, err)
	}
	return &zone.Zone{Name: apex, Records: file.Records}, nil
}

func (a *Commands) printVerification(apex zone.Name, r *zoneverify.Report) error {
	if a.JSON {
		if err := a.PrintJSON(r); err != nil {
			return err
		}
	} else {
		a.printExpected(r.Expected)
		for _, f := range r.Differences {
			a.Printf("difference: %s %s: %s\n", f.Name, f.Type, f.Message)
			for _, data := range f.Provider {
				a.Printf("  provider  %s\n", data)
			}
			for _, data := range f.Guardyn {
				a.Printf("  guardyn   %s\n", data)
			}
		}
		a.Printf("%s: %s, %s, %d expected (%d queries to %s)\n", r.Zone,
			cmdutil.Count(r.Matched, "matching record set"), cmdutil.Count(len(r.Differences), "difference"), len(r.Expected), r.Queries, r.Server)
		for _, f := range r.Warnings {
			a.Notef("warning: %s\n", f.Message)
		}
		a.Notef("note: queries cannot list a zone, so the provider may have other names; compare the record counts\n")
	}
	switch {
	case len(r.Differences) == 0:
		return nil
	case slices.ContainsFunc(r.Differences, func(f zoneverify.Finding) bool { return f.Code != "unanswered" }):
		return cmdutil.Hint(fmt.Errorf("%s differs from %s", apex, r.Server), "correct the records with gdn record, or import a new export with --replace")
	}
	return cmdutil.Hint(fmt.Errorf("%s did not answer every query", r.Server), "try a lower --rate, or another of the provider's name servers")
}

// printExpected explains each kind of expected difference once.
func (a *Commands) printExpected(findings []zoneverify.Finding) {
	var codes []string
	groups := map[string][]zoneverify.Finding{}
	for _, f := range findings {
		if groups[f.Code] == nil {
			codes = append(codes, f.Code)
		}
		groups[f.Code] = append(groups[f.Code], f)
	}
	for _, code := range codes {
		group := groups[code]
		a.Printf("expected: %s\n", group[0].Message)
		for _, f := range group[:min(len(group), maxExpectedShown)] {
			var detail string
			if len(f.Guardyn) > 0 && code != "txt_split" && !slices.Equal(f.Provider, f.Guardyn) {
				detail = fmt.Sprintf(": provider %s; saved %s", strings.Join(f.Provider, ", "), strings.Join(f.Guardyn, ", "))
			}
			a.Printf("  %s %s%s\n", f.Name, f.Type, detail)
		}
		if len(group) > maxExpectedShown {
			a.Printf("  and %d more, which --json lists\n", len(group)-maxExpectedShown)
		}
	}
}
