package status

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// SignStore finds the zones that show a sign of being served. An empty workspace selects all.
type SignStore interface {
	// Requested returns the zones that have request counts since a time.
	Requested(ctx context.Context, workspace string, since time.Time) ([]zone.ID, error)
	// Delegated returns the zones whose last check was since a time, and found them delegated.
	Delegated(ctx context.Context, workspace string, since time.Time) (map[zone.ID]bool, error)
}

// surveyScope selects the zones that are in both own and only, and have text in their name.
type surveyScope struct {
	own, only *build.Selection
	text      string
	// platform is set if own can include other workspaces than the caller's.
	platform bool
}

// A survey goes through the zones of a scope. There can be a million, so it retains none of them, and
// leaves it to Status.assess to explain the health of those that are listed.
type survey struct {
	Observations
	status   *Status
	caller   model.Principal
	scope    surveyScope
	saved    *build.Saved
	refusals []nodeproto.Blame

	// readSigns sets these.
	requests  map[zone.ID]events.Minutes
	delegated map[zone.ID]bool
}

// survey calls use while it holds a build slot.
func (s *Status) survey(ctx context.Context, p model.Principal, scope surveyScope, use func(*survey) error) (err error) {
	ctx = fleet.WithOneCensus(ctx)
	v := &survey{status: s, caller: p, scope: scope}
	// With many nodes, each of the two reads waits mostly for the database.
	var reading sync.WaitGroup
	var reportsErr error
	reading.Go(func() { v.Observations, reportsErr = s.readReports(ctx, p, fleet.ProblemQuery{All: scope.platform}) })
	v.saved, err = s.readFor(ctx, p, scope.only) // an operator reads every zone
	reading.Wait()
	if err := cmp.Or(reportsErr, err); err != nil {
		return err
	}
	v.refusals = v.saved.LiveRefusals()
	done, err := s.builder.BuildSlotFor(ctx, p)
	if err != nil {
		return err
	}
	defer done()
	return use(v)
}

// each calls visit for the zones in scope. It must not retain its argument.
func (v *survey) each(ctx context.Context, visit func(*surveyedZone)) error {
	return v.status.eachZoneState(ctx, v.caller, v.saved, v.scope.own, v.scope.only, func(z *surveyedZone) {
		if strings.Contains(z.Name.String(), v.scope.text) {
			visit(z)
		}
	})
}

// readSigns reads what healthOf needs to tell Serving from Unknown.
func (v *survey) readSigns(ctx context.Context) (err error) {
	s := v.status
	workspace := model.Given(v.scope.own, build.Selection{}).Workspace
	if v.ownsMostZones(workspace) {
		workspace = "" // the few other rows cost less than a lookup for each zone, and go unused
	}
	now := s.clock.DatabaseNow()
	v.delegated, err = s.signs.Delegated(ctx, workspace, now.Add(-zonedns.MaxCheckAge))
	if err != nil {
		return err
	}
	requested, err := s.signs.Requested(ctx, workspace, now.Add(-healthMinutes*time.Minute))
	if err != nil {
		return err
	}
	v.requests, err = s.events.RecentRequests(ctx, requested, healthMinutes)
	return err
}

// ownsMostZones reports whether a workspace is known to have more than half of the platform's zones.
func (v *survey) ownsMostZones(workspace string) bool {
	if v.saved.Only != nil {
		return false
	}
	owned := 0
	for _, in := range v.saved.Zones {
		if in.Workspace == workspace {
			owned++
		}
	}
	return owned > len(v.saved.Zones)/2
}

// healthOf returns the Health.State of a zone.
func (v *survey) healthOf(z *surveyedZone) string {
	requests, delegated := v.requests[z.ID], v.delegated[z.ID]
	observed := requests != nil || delegated || v.reportsFault(z.ID)
	if !observed {
		return Unknown
	}
	return v.evidenceOf(z.live, requests, delegated, v.refusals).health().State
}
