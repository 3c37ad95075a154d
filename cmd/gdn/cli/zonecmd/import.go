package zonecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zoneimport"
)

// maxZoneFile is the API's size limit for a zone file, in bytes.
const maxZoneFile = 64 << 20

type importFlags struct {
	client.ImportOptions
	accept []string
}

func (a *Commands) importCommand() *cobra.Command {
	var (
		f        importFlags
		transfer transferFlags
	)
	cmd := a.JSONFlag(a.APICommand("import NAME {FILE | --axfr HOST[:PORT]}", "Import records from a zone file, a provider's export or a zone transfer", 2,
		func(ctx context.Context, c *client.Client, args []string) (err error) {
			var src *zoneimport.Source
			if transfer.address != "" {
				src, err = a.transferZone(ctx, c, args[0], transfer)
			} else {
				src, err = a.readZoneFile(ctx, c, args[0], args[1])
			}
			if err != nil {
				return err
			}
			return a.importSource(ctx, c, args[0], src, f)
		}))
	cmd.Long = `Import records from a zone file (RFC 1035), Route 53 JSON, or Cloud DNS YAML or JSON. The format
and the provider's conventions are detected. Use - as FILE to read standard input.

With --axfr, the records come from a zone transfer instead. A TSIG key can be a key statement from
tsig-keygen, or ALGORITHM:NAME:SECRET.

New records are added. With --replace, records missing from the file are removed. Removing more than
30% of the records needs consent, or --yes-delete. Dropping a colleague's saved edits always needs
consent. If any line is invalid, nothing is changed.
Errors and warnings are printed as FILE:LINE: message.`
	flags := cmd.Flags()
	flags.BoolVar(&f.Replace, "replace", false, "remove records that the file does not have")
	flags.BoolVar(&f.DryRun, "dry-run", false, "list the edits and problems without saving")
	flags.BoolVar(&f.Create, "create", false, "create the zone when it does not exist")
	flags.BoolVar(&f.Strict, "strict", false, "import nothing if there are warnings or problems")
	flags.BoolVar(&f.YesDelete, "yes-delete", false, "allow --replace to remove more than 30% of the records")
	publishcmd.AcceptFlag(cmd, &f.accept, publishcmd.AcceptHelp)
	transfer.register(cmd)
	return cmd
}

// zoneApex returns the name of a zone that is given by name or ID.
func zoneApex(ctx context.Context, c *client.Client, name string) (zone.Name, error) {
	if _, err := zone.ParseID(name); err == nil {
		z, err := c.Zone(ctx, name)
		if err != nil {
			return zone.Name{}, err
		}
		name = z.Name
	}
	return zone.ParseName(name)
}

// readZoneFile returns the text of a file with its includes, or of standard input for "-".
func (a *Commands) readZoneFile(ctx context.Context, c *client.Client, name, path string) (*zoneimport.Source, error) {
	if path == "-" {
		text, err := textfile.Read(a.Stdin, maxZoneFile)
		if err != nil {
			return nil, fmt.Errorf("standard input: %w", err)
		}
		return &zoneimport.Source{Name: "standard input", Text: text}, nil
	}
	apex, err := zoneApex(ctx, c, name)
	if err != nil {
		return nil, err
	}
	return zoneimport.Load(path, apex.String(), maxZoneFile)
}

// importSource imports src into the named zone and prints the report.
func (a *Commands) importSource(ctx context.Context, c *client.Client, name string, src *zoneimport.Source, f importFlags) error {
	o := f.ImportOptions
	if len(f.accept) > 0 {
		o.Accept = &f.accept
	}
	report, err := a.sendImport(ctx, c, name, src, o)
	if onTerminal := a.ReadSecret != nil; onTerminal && cmdutil.RefusalOf(err).Code == change.CodeConsent {
		report, err = a.confirmImport(ctx, c, name, src, o)
	}
	if err != nil {
		return err
	}
	return a.printImport(name, src, report, o.DryRun)
}

func (a *Commands) sendImport(ctx context.Context, c *client.Client, name string, src *zoneimport.Source, o client.ImportOptions) (*client.ImportReport, error) {
	progress := a.NewProgress(bytes.NewReader(src.Text), src.Name, int64(len(src.Text)))
	report, err := c.Import(ctx, name, progress, o)
	progress.Done()
	problem, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok, problem.Code == "bad_query", problem.Code == change.CodeConsent:
		return report, err
	case problem.Status == http.StatusPreconditionFailed:
		return nil, cmdutil.Hint(err, "the zone was edited after the preview; run the import again")
	}
	return nil, importError(src, problem, o.Strict)
}

// confirmImport shows the edits of an import that lacks consent, and makes exactly those if the user agrees.
func (a *Commands) confirmImport(ctx context.Context, c *client.Client, name string, src *zoneimport.Source, o client.ImportOptions) (*client.ImportReport, error) {
	o.DryRun = true
	preview, err := a.sendImport(ctx, c, name, src, o)
	if err != nil {
		return nil, err
	}
	if err := a.confirmRemoval(ctx, name, src, preview); err != nil {
		return nil, err
	}
	o.DryRun, o.IfFingerprint = false, preview.Fingerprint
	return a.sendImport(ctx, c, name, src, o)
}

// confirmRemoval shows a preview and returns an error unless the user accepts it.
func (a *Commands) confirmRemoval(ctx context.Context, name string, src *zoneimport.Source, r *client.ImportReport) error {
	fmt.Fprint(a.Stderr, importEdits(name, r))
	a.printFindings(src, r)
	a.printEffects(r)
	if !r.MassRemoval {
		a.Notef("Import the file into %s anyway? [y/N] ", name)
		return a.AwaitYes(ctx, cmdutil.Hint(errors.New("the import was not confirmed; nothing was imported"), "add the saved edits to the file, or omit --replace"))
	}
	a.Notef("Remove %d of the %s of %s? [y/N] ", r.Removed, cmdutil.Count(r.Removed+r.Updated+r.Unchanged, "record"), name)
	declined := cmdutil.Hint(errors.New("the removal was not confirmed; nothing was imported"), "check that the file is complete, or omit --replace")
	return a.AwaitYes(ctx, declined)
}

// printEffects lists what a dry run has found to need consent.
func (a *Commands) printEffects(r *client.ImportReport) {
	for _, e := range r.Effects {
		a.Notef("! %s: %s, ID %s\n", e.Name, e.Change(), e.Accept)
	}
}
