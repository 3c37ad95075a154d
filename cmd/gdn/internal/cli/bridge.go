package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/admin"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
)

// defaultBridgeURL is the default address of a bridge's admin API.
const defaultBridgeURL = "http://127.0.0.1:9190"

func (a *app) bridgeCommand() *cobra.Command {
	cmd := a.bridgeRunCommand()
	cmd.AddCommand(a.bridgeValidateCommand(), a.bridgePlanCommand(), a.bridgePutCommand(), a.bridgeStatusCommand(), a.bridgeMigrateCommand())
	cmd.AddCommand(a.bridgeResendCommand(), a.bridgeExportCommand(), a.bridgeAbortCommand(), a.bridgeUndoCommand())
	return cmd
}

// readDocument reads and parses a bridge document. The error lists every problem with its line
// number.
func (a *app) readDocument(path string, parse func([]byte) (*document.Document, error)) ([]byte, *document.Document, error) {
	data, name, err := a.readFile(path, document.MaxBytes)
	if err != nil {
		return nil, nil, err
	}
	d, err := parse(data)
	return data, d, documentError(name, err)
}

// documentError formats a document's validation errors as FILE:LINE: message.
func documentError(name string, err error) error {
	invalid, ok := errors.AsType[*document.Error](err)
	if !ok {
		return err
	}
	lines := make([]string, len(invalid.Problems))
	for i, p := range invalid.Problems {
		if lines[i] = fmt.Sprintf("%s:%d: %s", name, p.Line, p.Message); p.Line == 0 {
			lines[i] = name + ": " + p.Message
		}
	}
	return &lineErrors{summary: fmt.Sprintf("%s: %s", name, count(len(lines), "problem")), lines: lines}
}

func (a *app) bridgeValidateCommand() *cobra.Command {
	var p document.Process
	var member, rolloutStore, leaseStore string
	cmd := a.jsonFlag(&cobra.Command{
		Use:   "validate FILE",
		Short: "Validate a bridge document and print its digest",
		Long: `Validate a bridge document and print its digest. All problems are reported together.

The digest depends only on the content. Reformatting, reordering, writing out defaults or changing
the version does not affect it. Pass it to gdn bridge --baseline-digest.

Settings that can lose, delay or duplicate messages cause warnings, which do not affect the exit status.

Add --member-id and the store flags to check that a particular member could run the document.`,
		Args: args(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			parse := document.Parse
			if p = (document.Process{MemberID: member, RolloutStore: rolloutStore != "", LeaseStore: leaseStore != ""}); p != (document.Process{}) {
				parse = func(b []byte) (*document.Document, error) { return document.ParseFor(b, p) }
			}
			_, d, err := a.readDocument(args[0], parse)
			if err != nil {
				return err
			}
			rung, warnings := host.RungOf(d), d.WarningsFor(p)
			if a.json {
				return a.printJSON(struct {
					Version  uint64             `json:"version"`
					Digest   document.Digest    `json:"digest"`
					Rung     host.Rung          `json:"rung"`
					Sessions int                `json:"sessions"`
					Routes   int                `json:"routes"`
					Warnings []document.Warning `json:"warnings,omitempty"`
				}{d.Version, d.Digest(), rung, len(d.Sessions), len(d.Routes), warnings})
			}
			for _, w := range warnings {
				a.notef("warning: %s: %s\n", w.Path, w.Message)
			}
			a.printf("version %d, %s: %s, %s\n%s\n", int64(d.Version), string(rung), count(len(d.Sessions), "session"), count(len(d.Routes), "route"), string(d.Digest()))
			return nil
		},
	})
	cmd.Flags().StringVar(&member, "member-id", "", "`ID` of the member that would run the document")
	cmd.Flags().StringVar(&rolloutStore, "rollout-store", "", "`URL` of the rollout store that the member "+
		"given by --member-id would use")
	cmd.Flags().StringVar(&leaseStore, "lease-store", "", "`URL` of the lease store that the member "+
		"given by --member-id would use")
	return cmd
}

// bridgeClient returns a client for a bridge member's admin API.
func (a *app) bridgeClient(url string) (*admin.Client, error) {
	token := a.Getenv(envBridgeToken)
	if a.tokenFile != "" {
		var err error
		if token, err = a.fileToken(); err != nil {
			return nil, err
		}
	}
	return admin.NewClient(a.setting(url, envBridgeURL, localhost.Default(defaultBridgeURL)), token, nil)
}

// bridgeURLFlag adds the --url flag to cmd.
func bridgeURLFlag(cmd *cobra.Command, url *string) *cobra.Command {
	cmd.Flags().StringVar(url, "url", "", "`URL` of a member's admin API (default $"+envBridgeURL+", else "+defaultBridgeURL+")")
	return cmd
}

func (a *app) bridgePlanCommand() *cobra.Command {
	var url, against string
	cmd := bridgeURLFlag(a.jsonFlag(&cobra.Command{
		Use:   "plan FILE [--against FILE]",
		Short: "Preview a change and the sessions and routes it would restart",
		Long: `Show how a change can be applied and which sessions and routes it would restart, without applying it.
FILE is compared with a member's running configuration, or with the file given by --against.
The member also replays its recent messages through the changed routes, and connects to new addresses.`,
		Args: args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			data, next, err := a.readDocument(args[0], document.Parse)
			if err != nil {
				return err
			}
			var p host.Plan
			if against != "" {
				_, old, err := a.readDocument(against, document.Parse)
				if err != nil {
					return err
				}
				p = host.PlanChange(old, next)
			} else {
				c, err := a.bridgeClient(url)
				if err != nil {
					return err
				}
				if p, err = c.Plan(cmd.Context(), data); err != nil {
					return bridgeError(err)
				}
			}
			if a.json {
				return a.printJSON(p)
			}
			a.printBridgePlan(p)
			return nil
		},
	}), &url)
	cmd.Flags().StringVar(&against, "against", "", "compare with `FILE` instead of the running configuration")
	return cmd
}

func (a *app) printBridgeFields(fields []document.FieldChange) {
	for _, f := range fields {
		mark := "~"
		switch {
		case f.Class == document.Replacement:
			mark = "!"
		case f.From == nil:
			mark = "+"
		case f.To == nil:
			mark = "-"
		}
		a.printf("  %s %s", mark, f.Path)
		only := string(f.From) + string(f.To)
		_, field, _ := strings.Cut(f.Path, ".")
		switch {
		case f.From != nil && f.To != nil:
			a.printf("  %s → %s", string(f.From), string(f.To))
		case only != strconv.Quote(field): // the value of a whole session or route is its ID
			a.printf("  %s", only)
		}
		a.printf("\n")
		if f.Why != "" {
			a.printf("      %s\n", f.Why)
		}
	}
	if len(fields) > 0 {
		a.printf("\n")
	}
}

func (a *app) printBridgePlan(p host.Plan) {
	a.printBridgeFields(p.Change.Fields)
	for _, u := range []struct {
		name string
		of   document.Units
	}{{"sessions", p.Change.Sessions}, {"routes", p.Change.Routes}} {
		var parts []string
		for _, x := range []struct {
			verb string
			ids  []string
		}{{"start", u.of.Start}, {"stop", u.of.Stop}, {"restart", u.of.Restart}} {
			if len(x.ids) > 0 {
				parts = append(parts, x.verb+" "+strings.Join(x.ids, ", "))
			}
		}
		if u.of.Keep > 0 {
			parts = append(parts, fmt.Sprintf("%d unchanged", u.of.Keep))
		}
		if len(parts) > 0 {
			a.printf("%-9s  %s\n", u.name, strings.Join(parts, "; "))
		}
	}
	a.printf("%-9s  %s\n", "class", string(p.Change.Class))
	a.printf("%-9s  %s\n", "then", p.How)
	for _, w := range p.Warnings {
		a.notef("warning: %s: %s\n", w.Path, w.Message)
	}
	a.printBridgeFindings(p.Findings)
}

func (a *app) printBridgeFindings(found bridge.Findings) {
	for _, note := range found.Notes {
		a.notef("note: %s\n", note)
	}
	for _, problem := range found.Problems {
		a.notef("warning: %s\n", problem)
	}
}

func (a *app) bridgePutCommand() *cobra.Command {
	var url, match string
	var accepted []string
	var create, replacement, waiting bool
	var timeout time.Duration
	cmd := bridgeURLFlag(a.jsonFlag(&cobra.Command{
		Use:   "put FILE",
		Short: "Save and apply a document through a running member",
		Long: `Save a document to a running member's configuration source. The member applies it or starts a
coordinated rollout. The document is rejected if it is invalid, cannot be applied to a running
bridge, or fails to build on the member.

The version in FILE must match the stored version, which prevents overwriting a concurrent change.
The document is saved with the next version number.

If a cohort's check stops an intended change, --wait prints the command that accepts the finding.
Use --for-replacement for changes that require a new cohort. gdn bridge plan identifies them.` + bridgeExitHelp,
		Args: args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			data, d, err := a.readDocument(args[0], document.Parse)
			if err != nil {
				return err
			}
			c, err := a.bridgeClient(url)
			if err != nil {
				return err
			}
			switch {
			case create && match != "":
				return usagef(cmd, "--create and --if-match cannot be used together")
			case waiting && replacement:
				return usagef(cmd, "--wait and --for-replacement cannot be used together")
			case !waiting && cmd.Flags().Changed("timeout"):
				return usagef(cmd, "--timeout needs --wait")
			case match == "" && !create:
				match = fmt.Sprintf("%q", fmt.Sprint(d.Version))
			}
			out, err := c.PutAccepting(cmd.Context(), data, match, replacement, accepted)
			if err != nil && cmd.Flags().Changed("if-match") {
				return bridgeError(err)
			}
			if err != nil {
				return fileVersionError(err, d.Version)
			}
			return a.reportSaved(cmd.Context(), c, out, savedOptions{wait: waiting, timeout: timeout, forReplacement: replacement})
		},
	}), &url)
	cmd.Flags().StringVar(&match, "if-match", "", "require the stored document to have this `ETAG`, or * for any "+
		"(default: the file's version)")
	cmd.Flags().StringSliceVar(&accepted, "accept", nil, "accept the finding with this `ID` for this change only; can be repeated")
	cmd.Flags().BoolVar(&create, "create", false, "create the first document, at version 1")
	cmd.Flags().BoolVar(&replacement, "for-replacement", false, "save a change that cannot be applied live, "+
		"for a new cohort to load at startup")
	bridgeWaitFlags(cmd, &waiting, &timeout)
	return cmd
}

// fileVersionError is like bridgeError, but describes a conflict in terms of the file's version.
func fileVersionError(err error, version uint64) error {
	p, ok := errors.AsType[*admin.Problem](err)
	if !ok || p.Code != "version_changed" || p.Version == nil {
		return bridgeError(err)
	}
	p.Detail = fmt.Sprintf("the file has version %d, but the stored document has version %d", version, *p.Version)
	return hint(p, "each save raises the version: merge any changes that others have saved, then set version: %d in the file", *p.Version)
}

// bridgeError adds a hint to an error from a member's admin API.
func bridgeError(err error) error {
	p, ok := errors.AsType[*admin.Problem](err)
	if !ok {
		return hint(err, "is a bridge running there? Start one with gdn bridge, or set %s or --url", envBridgeURL)
	}
	switch p.Code {
	case "unauthorized", "no_token":
		return hint(err, "set %s or --token-file to the token that the bridge was started with", envBridgeToken)
	case "version_changed":
		return hint(err, "version %d was saved concurrently; merge your changes into it and try again", *p.Version)
	case "missing":
		return hint(err, "run gdn bridge put --create to save the first document")
	case "rollout_open":
		return hint(err, "try again when the rollout has finished; gdn bridge status shows its progress, and gdn bridge abort ends it")
	case "no_rollout":
		return hint(err, "gdn bridge undo takes back a change that has finished")
	}
	return err
}
