package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// updateWarningAge is how long a zone's status shows a failed update.
const updateWarningAge = 24 * time.Hour

// delayPatience is how long an acknowledged update may go unserved before that is a problem.
const delayPatience = 10 * time.Second

// UpdateWarnings returns warnings about the last failed update and the delayed updates of each zone in
// own, which may be nil.
func (s *Status) UpdateWarnings(ctx context.Context, own *build.Selection) (map[zone.ID][]model.Problem, error) {
	failed, err := s.queue.FailedUpdates(ctx, model.Given(own, build.Selection{}).Workspace, s.clock.DatabaseNow().Add(-updateWarningAge))
	if err != nil {
		return nil, err
	}
	warnings := map[zone.ID][]model.Problem{}
	for _, c := range failed {
		if c.Logged && c.Reason.Code == change.CodeHistoryLost { // the nodes' logs decide, so there is nothing to send again
			continue
		}
		repeated, err := s.wasRepeated(ctx, c)
		if err != nil {
			return nil, err
		}
		if repeated {
			continue
		}
		cause := fmt.Sprintf("a dynamic update by key %s failed at %s, as change %s: %s",
			c.Author.Key.Name, c.UpdatedAt.UTC().Format(time.RFC3339), c.ID, c.Reason.Message)
		warning := model.Problem{Zone: c.Zones[0].Name.String(), Code: string(problem.UpdateFailed), Message: cause}
		warnings[c.Zones[0].ID] = []model.Problem{model.WithDeclaredFix(model.About(warning, "", shortid.Of(c.ID)))}
	}
	return warnings, s.addDelays(ctx, warnings)
}

// searchedForRepeat is how many of a zone's newest changes wasRepeated reads.
const searchedForRepeat = 100

// wasRepeated reports whether later updates have written every record set of a failed one. Their key
// can differ, because a wider grant needs a new key.
func (s *Status) wasRepeated(ctx context.Context, failed *change.Change) (bool, error) {
	later, err := s.queue.List(ctx, change.Filter{Zones: []string{string(failed.Zones[0].ID)}}, model.Page{Limit: searchedForRepeat})
	later = slices.DeleteFunc(later, func(c *change.Change) bool {
		isServed := c.State == change.Published || (c.Logged && !c.State.Final())
		return !isServed || c.Author.Key == nil || !c.CreatedAt.After(failed.CreatedAt)
	})
	if err != nil || len(later) == 0 {
		return false, err
	}
	if err := s.queue.LoadContent(ctx, append(later, failed)); err != nil {
		return false, err
	}
	written, wanted := writtenItems(later...), writtenItems(failed)
	for item := range wanted {
		if !written[item] {
			return false, nil
		}
	}
	return len(wanted) > 0, nil // some refusals are stored without their operations
}

func writtenItems(updates ...*change.Change) map[change.Item]bool {
	items := map[change.Item]bool{}
	for _, c := range updates {
		for _, z := range c.Content.Zones {
			for _, op := range z.Ops {
				if !op.IsCondition() {
					items[op.Item] = true
				}
			}
		}
	}
	return items
}

func (s *Status) addDelays(ctx context.Context, warnings map[zone.ID][]model.Problem) error {
	open, err := s.openChanges(ctx)
	delayed := map[zone.ID][]*change.Change{}
	for _, c := range open {
		if c.Author.Key != nil && c.State == change.Queued {
			delayed[c.Zones[0].ID] = append(delayed[c.Zones[0].ID], c)
		}
	}
	for id, updates := range delayed {
		first := updates[0]
		if s.clock.DatabaseNow().Sub(first.CreatedAt) < delayPatience {
			continue
		}
		cause := fmt.Sprintf("nodes do not yet serve %s, of which the first was acknowledged at %s: %s",
			plural.Count(len(updates), "dynamic update"), first.CreatedAt.UTC().Format(time.RFC3339), cmp.Or(first.Delay, "it waits in the queue"))
		warning := model.Problem{Zone: first.Zones[0].Name.String(), Code: string(problem.UpdateDelayed), Message: cause}
		warnings[id] = append(warnings[id], model.WithDeclaredFix(model.About(warning, "", shortid.Of(first.ID))))
	}
	return err
}
