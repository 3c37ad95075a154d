package publishcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// searchedForNewer is how many entries of each listing newerChange reads.
const searchedForNewer = 10

// doubtOfOlder returns a doubt if an undo without an argument reverts a change that others have followed. In an
// incident, the responder's own last change is seldom the mistake. Scripts are not asked.
func (a *Publisher) doubtOfOlder(ctx context.Context, c *client.Client, preview *client.UndoResult) []doubt {
	if preview.Action != client.UndoRevert || !a.Interactive() {
		return nil
	}
	newer := newerChange(ctx, c, preview.Target)
	if newer == "" {
		return nil
	}
	declined := cmdutil.Hint(errors.New("your change stays; nothing was changed"), "to find another change, run gdn status or gdn history --zone ZONE")
	return []doubt{{"Your last change is not the newest. It was followed by " + safetext.Terminal(newer), "Undo yours?", declined}}
}

// newerChange describes a live change after target that the caller may see, or returns "". It ignores
// errors, because this check must not prevent an undo.
func newerChange(ctx context.Context, c *client.Client, target *client.Change) string {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	first := client.PageOptions{Limit: searchedForNewer}
	if versions, err := c.HistoryInRuns(ctx, first); err == nil {
		afterLive := false
		for _, v := range versions.Items {
			afterLive = afterLive || !v.ActivatedAt.IsZero()
			wasLive := afterLive && len(v.Generations) > 0
			if wasLive && v.Version > target.Version && !zonedns.IsUpdateAuthor(v.CreatedBy) {
				return fmt.Sprintf("v%d by %s: %s", v.Version, v.CreatedBy, v.Summary)
			}
		}
		return ""
	}
	// A tenant sees an operator's apply of all zones only in the timeline of a zone.
	for _, zone := range append([]string{""}, target.Zones[:min(len(target.Zones), 1)]...) {
		page, err := c.Timeline(ctx, client.TimelineOptions{PageOptions: first, Zone: zone, Runs: true})
		if err != nil {
			return ""
		}
		for _, e := range page.Items {
			isLive := !e.Undone && (e.State == client.ChangePublished || e.State == client.ChangeServed)
			if isLive && e.Version > target.Version && !zonedns.IsUpdateAuthor(e.Author) {
				return fmt.Sprintf("v%d by %s: %s", e.Version, cmp.Or(e.Author, "a former member"), e.Summary)
			}
		}
	}
	return ""
}
