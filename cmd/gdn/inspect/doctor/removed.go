package doctor

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

// The search for the change that removed a name reads searchedEntries of each listing, up to removalAge old.
const (
	searchedEntries = 20
	removalAge      = 24 * time.Hour
)

// explainMissing is the step for a name without a record or site.
func (h *host) explainMissing(ctx context.Context) Step {
	e := h.findRemoval(ctx)
	if e == nil {
		return h.addSite(Failed.saying("the zone %s has no record or site for this name", h.zone))
	}
	s := Failed.saying("%s removed this name from the zone %s in version %d", cmp.Or(e.Author, "a change"), h.zone, e.Version).by(remedy.Undo)
	if !e.CanUndo {
		const ask = "if that was a mistake, ask an operator to undo it"
		return s.fix("%s with gdn undo %s", ask, shortid.Of(e.ID)).plainly(ask)
	}
	return s.fix("if that was a mistake, undo it").run("gdn undo %s", shortid.Of(e.ID))
}

// findRemoval returns the recent change that removed the host's name, or nil. Removing a name that is in
// use needs consent, so the accepted changes have it even behind many others.
func (h *host) findRemoval(ctx context.Context) *client.TimelineEntry {
	for _, accepted := range []bool{false, true} {
		listed, err := h.API.Timeline(ctx, client.TimelineOptions{
			Zone: h.zone.String(), Accepted: accepted, Runs: true, PageOptions: client.PageOptions{Limit: searchedEntries},
		})
		if err != nil { // the general advice still applies
			return nil
		}
		for _, e := range listed.Items {
			isLive := !e.Undone && (e.State == client.ChangePublished || e.State == client.ChangeServed)
			if !isLive || time.Since(e.At) > removalAge {
				continue
			}
			shown, err := h.API.Timeline(ctx, client.TimelineOptions{Zone: h.zone.String(), Entry: e.ID})
			if err != nil || len(shown.Items) != 1 {
				return nil
			}
			if slices.ContainsFunc(shown.Items[0].Diff, h.isRemovedBy) {
				return &e
			}
		}
	}
	return nil
}

func (h *host) isRemovedBy(z plan.ZoneChange) bool {
	return slices.ContainsFunc(z.Objects, func(c plan.ObjectChange) bool {
		owner, _, _ := strings.Cut(c.Name, " ") // a record set's name ends with its type
		definesName := c.Kind == "records" || c.Kind == "load_balancer"
		return definesName && owner == h.owner.String() && len(c.After) == 0
	})
}
