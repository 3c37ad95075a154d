package console

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
	"github.com/guardyn-edge/guardyn/internal/syntax/expr"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// zoneImport is a zone file on its way from the preview to the import.
type zoneImport struct {
	name, text      string
	replace, strict bool

	fingerprint string               // of the edits in the preview
	result      *client.ImportReport // nil until the preview succeeds
}

func importZone(r *request) error {
	in := &zoneImport{name: r.param("zone")}
	text := form.Bind("text", "Zone file", &in.text).As(form.Area).Require().Example("www  300  IN  A  192.0.2.10")
	text.FromFile = true
	f := form.New("import", "Preview",
		form.Bind("zone", "Domain", &in.name).Require().Example("example.com"), text,
		form.Bind("replace", "Remove the records that the file does not have", &in.replace),
		form.Bind("strict", "Treat warnings as errors", &in.strict))
	if r.submit(f, func() error { return in.preview(r, f) }) {
		// Import only what the user saw. Other input or other edits give a new preview.
		previewed, seen := fingerprint(in.name, in.text, in.replace, in.fingerprint), r.PostForm.Get("previewed")
		if seen == previewed && r.submit(f, func() error { return in.save(r) }) {
			return r.redirect(zoneURL(in.name, "/dns"), saved)
		}
		if seen != "" && seen != previewed {
			f.Failure = problem(http.StatusConflict, "The input or the zone changed, so nothing was imported. Check the new preview.")
		}
		f.Submit, f.Hidden = "Import", []any{"previewed", previewed}
	}
	return r.page("Import a zone file", newZoneTabs(r), importPage(r, f, in))
}

func (in *zoneImport) preview(r *request, f *form.Form) error {
	apex, err := zone.ParseName(in.name)
	if f.Reject("zone", err); err != nil {
		return err
	}
	in.name = apex.String()
	if in.result, err = in.send(r, true); err == nil {
		in.fingerprint = in.result.Fingerprint
	}
	rejected, ok := errors.AsType[*client.Error](err)
	if !ok || !slices.ContainsFunc(rejected.Errors, func(p client.Problem) bool { return p.Line > 0 }) {
		return err
	}
	var all []error
	for _, p := range rejected.Errors {
		all = append(all, &expr.PositionError{Line: max(p.Line, 1), Column: max(p.Column, 1), Message: p.Message})
	}
	err = errors.Join(all...)
	f.Reject("text", err)
	return err
}

func (in *zoneImport) save(r *request) error {
	_, err := in.send(r, false)
	return err
}

func (in *zoneImport) send(r *request, dryRun bool) (*client.ImportReport, error) {
	return r.api.Import(r.ctx, in.name, strings.NewReader(in.text), client.ImportOptions{
		Replace: in.replace, Strict: in.strict, Create: true, DryRun: dryRun, IfFingerprint: in.fingerprint,
	})
}

// maxPreviewEdits limits the rows of the preview.
const maxPreviewEdits = 500

var editLabels = map[string]string{"+": "Add", "-": "Remove", "~": "Change"}

// edits returns the edits to show, with additions last, and a description if there are more.
func (in *zoneImport) edits() (shown []client.SyncEdit, more string) {
	const order = "-~+"
	all := slices.SortedStableFunc(slices.Values(in.result.Edits), func(a, b client.SyncEdit) int {
		return strings.Index(order, a.Sign) - strings.Index(order, b.Sign)
	})
	return first(all, maxPreviewEdits), pick(len(all) > maxPreviewEdits, "The first "+number(maxPreviewEdits)+" are shown.", "")
}

func importFindings(problems []client.Problem) (all []string) {
	for _, p := range problems {
		all = append(all, pick(p.Line > 0, "Line "+number(p.Line)+": ", "")+pick(p.Object != "", p.Object+": ", "")+plainMessage(p))
	}
	return all
}

func (in *zoneImport) warnings() (all []string) {
	note := func(applies bool, text string) {
		if applies {
			all = append(all, text)
		}
	}
	t := in.result.Translated
	note(in.result.Removed > 0, "The import removes "+count(in.result.Removed, "record")+".")
	note(in.result.MassRemoval, "That is a large part of the zone. Check that the file is complete.")
	for _, e := range in.result.Effects {
		note(e.Code != evidence.CodeMassRemoval, e.After+".")
	}
	note(in.result.Settings, "The SOA record changes the zone's settings.")
	note(t.SOAOwner, "The SOA owner has no trailing dot and was read as the zone's apex.")
	note(t.Proxied > 0, "Cloudflare's tag marks "+count(t.Proxied, "record")+" as proxied.")
	note(t.AutomaticTTLs > 0, "Cloudflare's TTL of 1 was read as automatic on "+count(t.AutomaticTTLs, "record")+".")
	note(t.IgnoredComments > 0, "A comment mentions proxying on "+count(t.IgnoredComments, "unproxied record")+`. To proxy one, end its line with "; proxied".`)
	return slices.Concat(all, importFindings(in.result.Warnings))
}
