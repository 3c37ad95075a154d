package zonecmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zoneimport"
)

func (a *Commands) printImport(name string, src *zoneimport.Source, r *client.ImportReport, dryRun bool) error {
	if a.JSON {
		locate(src, r.Warnings)
		locate(src, r.Problems)
		if err := a.PrintJSON(r); err != nil {
			return err
		}
	} else {
		a.Write(a.PaintPlan(importEdits(name, r)))
		a.Printf("%s: %d added, %d updated, %d removed, %d unchanged\n", name, r.Added, r.Updated, r.Removed, r.Unchanged)
		a.printTranslations(name, r.Translated)
		for _, note := range r.Notes {
			a.Printf("%s: %s\n", name, note)
		}
		if r.Settings {
			a.Printf("%s: the SOA record changes the zone's settings; see gdn settings show %s\n", name, name)
		}
		a.printFindings(src, r)
		a.printEffects(r)
	}
	switch {
	case dryRun && len(r.Problems) > 0:
		return cmdutil.Hint(fmt.Errorf("%s could not be published; nothing was changed", name), "fix the problems and import again")
	case a.JSON:
	case dryRun:
		a.Notef("dry run: nothing was changed\n")
	case len(r.Problems) > 0:
		a.Notef("warning: the records were saved, but %s cannot be published until the problems are fixed\n", name)
	}
	return nil
}

func importEdits(name string, r *client.ImportReport) string {
	if len(r.Edits) == 0 {
		return ""
	}
	z := client.SyncZone{Zone: name, Sign: gitops.Change, Edits: r.Edits}
	if r.Revision == 0 {
		z.Sign = gitops.Add
	}
	text := safetext.TerminalLines(publishcmd.FormatEdits(z))
	if r.EditsOmitted > 0 {
		text += fmt.Sprintf("     and %d more\n", r.EditsOmitted)
	}
	return text
}

func (a *Commands) printTranslations(name string, t zone.Translations) {
	if t.Provider != "" {
		a.Printf("%s: detected the %s format\n", name, t.Provider)
	}
	if t.SOAOwner {
		a.Printf("%s: the SOA owner name has no trailing dot; treated it as the zone apex\n", name)
	}
	if t.Proxied > 0 {
		a.Printf("%s: read Cloudflare's tag cf-proxied:true as proxied on %s\n", name, cmdutil.Count(t.Proxied, "record"))
	}
	if t.AutomaticTTLs > 0 {
		a.Printf("%s: read Cloudflare's TTL 1 as automatic (%d seconds) on %s\n",
			name, zone.DefaultTTL, cmdutil.Count(t.AutomaticTTLs, "record"))
	}
	if t.IgnoredComments > 0 {
		a.Notef("note: left %s unproxied although the comment mentions \"proxied\"; "+
			"to proxy a record, end its line with \"; proxied\"\n", cmdutil.Count(t.IgnoredComments, "record"))
	}
}

func (a *Commands) printFindings(src *zoneimport.Source, r *client.ImportReport) {
	for _, w := range r.Warnings {
		a.Notef("%s\n", findingLine(src, "warning: ", w))
	}
	for _, p := range r.Problems {
		a.Notef("%s\n", findingLine(src, "problem: ", p))
	}
}

// findingLine formats p as FILE:LINE: message.
func findingLine(src *zoneimport.Source, label string, p client.Problem) string {
	place, line := src.Locate(p.Line)
	if record := src.Label(p.Line); record != "" {
		place += " (" + record + ")"
	} else if line > 0 {
		place = fmt.Sprintf("%s:%d", place, line)
	}
	if p.Object != "" {
		label += p.Object + ": "
	}
	return place + ": " + label + strings.TrimSpace(p.Message)
}

// locate converts lines of the uploaded text to lines of the user's files, for JSON output. The
// object of a problem in an included file starts with that file's name. A transfer has no lines,
// so the object names the record.
func locate(src *zoneimport.Source, problems []client.Problem) {
	for i, p := range problems {
		var file string
		if record := src.Label(p.Line); record != "" {
			problems[i].Object, problems[i].Line, problems[i].Column = cmp.Or(p.Object, record), 0, 0
		} else if file, problems[i].Line = src.Locate(p.Line); file != src.Name {
			problems[i].Object = strings.TrimSuffix(file+": "+p.Object, ": ")
		}
	}
}

// importError lists the problems for which a file was rejected.
func importError(src *zoneimport.Source, err *client.Error, strict bool) error {
	noun, fix := "bad line", "correct the lines and import again"
	if !slices.ContainsFunc(err.Errors, func(p client.Problem) bool { return p.Code == "zone_file_malformed" }) {
		if !strict || len(err.Errors) == 0 {
			return err
		}
		noun, fix = "problem", "correct the file and import again; --strict treats warnings as errors"
	}
	if src.Labels != nil {
		noun, fix = "problem", "correct the records at the provider, or save the zone with dig AXFR and edit the file"
		if strict {
			fix += "; --strict treats warnings as errors"
		}
	}
	lines := make([]string, len(err.Errors))
	for i := range err.Errors {
		p := &err.Errors[i]
		if cause := src.Failed[p.Line]; cause != nil {
			p.Message = cause.Error()
		}
		lines[i] = findingLine(src, "", *p)
	}
	locate(src, err.Errors)
	return &cmdutil.LineErrors{
		Summary: fmt.Sprintf("%s: %s; nothing was imported", src.Name, cmdutil.Count(len(lines), noun)),
		Lines:   lines, Hint: fix, Cause: err,
	}
}
