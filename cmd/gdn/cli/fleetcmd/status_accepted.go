package fleetcmd

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// The status lists maxAccepted changes whose harm was accepted, or maxAcceptedInZone with --zone.
const (
	maxAccepted       = 10
	maxAcceptedInZone = 50
)

// acceptedHarm holds the recent changes whose harm was accepted or overridden.
type acceptedHarm struct {
	entries []client.TimelineEntry
	more    string // the command that lists further ones, if there are any
}

// readAccepted never fails, because the rest of the status is useful without it. zone may be empty.
func (a *Commands) readAccepted(ctx context.Context, c *client.Client, zone string) acceptedHarm {
	limit, more := maxAccepted, "gdn status --zone ZONE"
	if zone != "" {
		limit, more = maxAcceptedInZone, "gdn history --zone "+zone
	}
	page, err := c.Timeline(ctx, client.TimelineOptions{Zone: zone, Accepted: true, PageOptions: client.PageOptions{Limit: limit + 1}})
	switch {
	case isRefusedRead(err):
		return acceptedHarm{}
	case err != nil:
		a.Notef("warning: could not list the changes whose harm was accepted: %s; see gdn history\n", err.Error())
		return acceptedHarm{}
	case len(page.Items) > limit:
		return acceptedHarm{page.Items[:limit], more}
	}
	return acceptedHarm{entries: page.Items}
}

// isRefusedRead reports whether a valid read has failed because the token may not make it.
func isRefusedRead(err error) bool {
	switch cmdutil.RefusalOf(err).Status {
	case http.StatusForbidden, http.StatusNotFound:
		return true
	}
	return false
}

func (a *Commands) printAccepted(harm acceptedHarm) {
	if len(harm.entries) == 0 {
		return
	}
	a.Printf("\nLive changes of the last day whose harm was accepted or overridden, newest first:\n")
	byPrediction := map[bool][]client.TimelineEntry{}
	for _, e := range harm.entries {
		byPrediction[e.Predicted] = append(byPrediction[e.Predicted], e)
	}
	a.printAcceptedGroup("Harm was predicted", byPrediction[true])
	a.printAcceptedGroup("No harm was predicted", byPrediction[false])
	if harm.more != "" {
		a.Printf("  and more; see %s\n", harm.more)
	}
}

func (a *Commands) printAcceptedGroup(heading string, entries []client.TimelineEntry) {
	if len(entries) == 0 {
		return
	}
	a.Printf("%s:\n", heading)
	slices.SortFunc(entries, func(x, y client.TimelineEntry) int {
		return cmp.Or(y.At.Compare(x.At), cmp.Compare(y.Version, x.Version))
	})
	for _, e := range entries {
		summary := e.Summary
		if e.Message != "" {
			summary += " (" + e.Message + ")"
		}
		a.Printf("  v%d of %s, %s ago by %s: %s\n", e.Version, e.Zone, publishcmd.Roughly(time.Since(e.At)), cmp.Or(e.Author, "a former member"), summary)
		a.Printf("    accepted: %s\n", e.Accepted)
		a.Printf("    %s\n", a.wayBack(e))
	}
}

func (a *Commands) wayBack(e client.TimelineEntry) string {
	if e.Conflict != "" {
		return "it cannot be undone, because " + e.Conflict
	}
	purpose := "to undo it"
	if e.Restores != 0 || (e.Change != nil && e.Change.Reverts != "") {
		purpose = "this was itself an undo; to reverse it"
	}
	undo := remedy.Line("undo", shortid.Of(e.ID))
	if !e.CanUndo {
		return purpose + ", an operator can run: " + undo
	}
	return purpose + ": " + a.ForThisTarget(undo)
}
