package publishcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// This file formats the edits of a sync, a discard or an import.

func hasRemoval(z client.SyncZone) bool {
	return slices.ContainsFunc(z.Edits, func(e client.SyncEdit) bool { return e.Sign == gitops.Remove })
}

// bySite returns z as it is shown without -v. A site then stands for the objects that it has made. Only
// rules, lists and the other objects that a line cannot spell out keep their content.
func (a *Publisher) bySite(z client.SyncZone) client.SyncZone {
	if a.Verbose {
		return z
	}
	var ofSites, others []client.SyncEdit
	described := map[string]bool{} // by the title of an object
	for _, e := range z.Edits {
		described[e.Object] = e.Site != ""
		switch {
		case e.Summary != "":
			ofSites = append(ofSites, client.SyncEdit{Sign: e.Sign, Object: "site", Text: e.Site + ": " + e.Summary, Site: e.Site})
		case e.Site == "":
			others = append(others, e)
		}
	}
	slices.SortStableFunc(ofSites, func(a, b client.SyncEdit) int { return strings.Compare(a.Site, b.Site) })
	z.Edits = append(ofSites, others...)
	z.Objects = slices.DeleteFunc(slices.Clone(z.Objects), func(o plan.ObjectChange) bool {
		k, err := kinds.Lookup(o.Kind)
		return err == nil && (k.Singleton() || described[k.Title(o.Name)])
	})
	return z
}

// FormatEdits formats a zone's edits in the style of a plan.
func FormatEdits(z client.SyncZone) string {
	var b strings.Builder
	fmt.Fprintf(&b, "  %s %s", z.Sign, z.Zone)
	if z.Sign == gitops.Remove {
		fmt.Fprintf(&b, "  (%s)", cmdutil.Count(z.Records, "record"))
	}
	b.WriteByte('\n')
	width := 10
	for _, e := range z.Edits {
		width = max(width, len(e.Object))
	}
	for _, e := range z.Edits {
		fmt.Fprintf(&b, "     %s %-*s %s\n", e.Sign, width, e.Object, e.Text)
	}
	return b.String()
}
