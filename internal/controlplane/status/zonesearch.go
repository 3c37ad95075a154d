package status

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// ZoneSearch selects zones. Empty fields match everything.
type ZoneSearch struct {
	Text  string // part of the name
	State string
}

// Search selects zones or sites. Empty fields match everything.
type Search struct {
	ZoneSearch
	Health string
}

// normalize validates q, and converts its text to the form of stored names.
func (q *Search) normalize() error {
	if !slices.Contains([]string{"", model.ZoneLive, model.ZonePending, model.ZoneHeld, model.ZoneRejected, model.ZoneRolledBack}, q.State) {
		return model.Malformed("", "state", "malformed", "state must be live, pending, held, rejected or rolled_back")
	}
	if !slices.Contains([]string{"", Failing, Serving, Unknown}, q.Health) {
		return model.Malformed("", "health", "malformed", "health must be failing, serving or unknown")
	}
	if name, err := zone.ParseName(q.Text); err == nil {
		q.Text = name.String() // converts an internationalised name
	}
	q.Text = strings.ToLower(q.Text)
	return nil
}

func (q *Search) selects(state string, h Health) bool {
	return (q.State == "" || q.State == state) && (q.Health == "" || q.Health == h.State)
}

// Tally counts the items that match the text of a Search, by state and by health.
type Tally struct{ Counts, HealthCounts map[string]int }

func newTally() Tally { return Tally{map[string]int{}, map[string]int{}} }

func (t Tally) add(state string, h Health) {
	t.Counts[state]++
	t.HealthCounts[h.State]++
}

// FoundZones is the result of a Search.
type FoundZones struct {
	Items    []model.ZoneState // by name
	Progress Progress
	Tally
	Observations
}

// SearchZones lists the states of the caller's zones. It requires the viewer role.
func (s *Status) SearchZones(ctx context.Context, p model.Principal, q Search) (found FoundZones, err error) {
	if err := cmp.Or(model.Require(p, model.RoleViewer), q.normalize()); err != nil {
		return found, err
	}
	open, err := s.openChanges(ctx)
	if err != nil {
		return found, err
	}
	found.Tally = newTally()
	err = s.survey(ctx, p, surveyScope{own: &build.Selection{Workspace: p.Workspace}, text: q.Text}, func(v *survey) (err error) {
		found.Observations = v.Observations
		pending := map[zone.ID]zoneDraft{}
		for _, z := range v.zones {
			found.add(z.State, v.Health[z.ID])
			if !q.selects(z.State, v.Health[z.ID]) {
				continue
			}
			found.Items = append(found.Items, z)
			if d := v.drafts[z.ID]; d.pending {
				pending[z.ID] = d
			}
		}
		found.Progress, err = s.progress(ctx, p, v.saved, nil, pending, open)
		return err
	})
	return found, err
}

// surveyScope selects the zones that are in both own and only, and have text in their name.
type surveyScope struct {
	own, only *build.Selection
	text      string
	// platform is set if own can include other workspaces than the caller's.
	platform bool
}

// survey holds the publication and health of some zones.
type survey struct {
	Observations
	saved  *build.Saved
	zones  []model.ZoneState // by name
	drafts map[zone.ID]zoneDraft
}

// survey passes the zones in scope to use, while it holds a build slot.
func (s *Status) survey(ctx context.Context, p model.Principal, scope surveyScope, use func(*survey) error) (err error) {
	v := &survey{drafts: map[zone.ID]zoneDraft{}}
	if v.Observations, err = s.readReports(ctx, p, fleet.ProblemQuery{All: scope.platform}); err != nil {
		return err
	}
	// An operator reads every zone.
	if v.saved, err = s.readFor(ctx, p, scope.only); err != nil {
		return err
	}
	done, err := s.builder.BuildSlotFor(ctx, p)
	if err != nil {
		return err
	}
	defer done()
	err = s.eachZoneState(ctx, p, v.saved, scope.own, scope.only, func(z model.ZoneState, d zoneDraft) {
		if strings.Contains(z.Name.String(), scope.text) {
			z.Warnings = slices.Concat(v.failing[z.ID], z.Warnings)
			v.zones, v.drafts[z.ID] = append(v.zones, z), d
		}
	})
	if err != nil {
		return err
	}
	slices.SortFunc(v.zones, func(a, b model.ZoneState) int {
		return cmp.Or(cmp.Compare(a.Name.String(), b.Name.String()), cmp.Compare(a.ID, b.ID))
	})
	if err := s.assess(ctx, &v.Observations, v.saved, v.zones); err != nil {
		return err
	}
	return use(v)
}
