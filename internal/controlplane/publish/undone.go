package publish

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/internal/edits"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// undone describes the earlier attempts to publish edits that are pending again.
type undone struct {
	attempts  []string // their IDs
	how       string   // rolled_back or reverted, if one was served and then undone
	version   uint64   // the version that was undone
	reason    string   // why it was undone, if known
	rejection string   // why nodes or automatic publishing refused the zone, if they did
	code      string   // the problem code of the rejection
	onTrial   bool     // an open rollout contains some of the edits
	vetoed    bool     // they were rolled back, or an operator reverted their trial
	cancelled bool     // an operator aborted the rollout
}

const (
	undoneRolledBack  = "rolled_back"
	undoneReverted    = "reverted"
	codeZoneRejected  = "zone_rejected"
	codeImpactHarmful = "impact_harmful"
)

func (u undone) message() string {
	if u.how == undoneReverted {
		return fmt.Sprintf("repeats a change that was reverted in the trial of version %d", u.version)
	}
	return fmt.Sprintf("repeats a change that was rolled back from version %d", u.version)
}

// problem is message with the reason and the remedy.
func (u undone) problem() string {
	text := "the saved zone " + u.message()
	if u.reason != "" {
		text += " (" + u.reason + ")"
	}
	return text + "; fix the change or discard it"
}

// attemptsOf returns an attempt for each zone that differs between before and after.
func attemptsOf(before, after *snapshot.Snapshot) (attempts []model.ZoneAttempt, err error) {
	for _, c := range model.ChangedZones(before, after) {
		a := model.ZoneAttempt{ID: model.NewID(), Zone: c.Zone, Version: after.Meta().Version}
		if a.Edits, err = edits.Fingerprints(model.ZoneIn(before, c.Zone), after.Zone(c.Zone)); err != nil {
			return nil, err
		}
		attempts = append(attempts, a)
	}
	return attempts, nil
}

// findUndone returns the selected zones of c whose pending edits have been attempted before.
func (s *Builder) findUndone(ctx context.Context, c *snapshot.Composition, only *selection) (map[zone.ID]undone, error) {
	type change struct {
		live, served *zone.Zone
		edits        edits.Set
		fingerprints []byte
	}
	var ids []zone.ID
	pending := map[zone.ID]*change{}
	for z := range c.Selected() {
		if z.Pending && !z.Held && only.includes(cmp.Or(z.Saved, z.Live), z.Workspace) {
			ids, pending[z.ID] = append(ids, z.ID), &change{live: z.Live, served: z.Served}
		}
	}
	attempts, err := s.store.ZoneAttempts(ctx, ids)
	if err != nil {
		return nil, err
	}
	found, outcomes := map[zone.ID]undone{}, rolloutOutcomes{}
	for _, a := range attempts {
		z := pending[a.Zone]
		if z.edits == nil {
			if z.edits, err = edits.Between(z.live, z.served); err != nil {
				return nil, err
			}
			if z.fingerprints, err = edits.Fingerprints(z.live, z.served); err != nil {
				return nil, err
			}
		}
		// A further edit can remove the harm that replay predicted, so that needs an exact match.
		exact := bytes.Equal(z.fingerprints, a.Edits)
		some, all := z.edits.Repeats(a.Edits)
		if !some {
			continue
		}
		ro, err := outcomes.get(ctx, s, a.Rollout)
		if err != nil {
			return nil, err
		}
		u := found[a.Zone]
		u.attempts = append(u.attempts, a.ID)
		switch {
		case a.Withheld:
			if exact {
				u.code, u.rejection = codeImpactHarmful, "not published automatically because replay of recent traffic predicts harm: "+
					a.Reason+"; edit the zone, or ask an operator to publish it"
			}
		case ro.Open():
			u.onTrial = true
		case a.Rollout == "":
			u.how, u.version, u.reason = undoneRolledBack, a.Version, a.Reason
			u.vetoed = true
		case ro.interruptedByBake():
		case ro.State == barrier.Reverted && !ro.nodeFailure() && !ro.blamesOthers(cmp.Or(z.served, z.live).Name):
			u.how, u.version, u.reason = undoneReverted, a.Version, ro.revertReason(cmp.Or(z.served, z.live).Name)
			_, byOperator := ro.DecidedByOperator()
			u.vetoed = u.vetoed || byOperator
		case ro.State == barrier.Aborted:
			_, byOperator := ro.DecidedByOperator()
			u.cancelled = u.cancelled || byOperator
			if why := blameFor(ro.blame, z.served); all && why != "" {
				u.code, u.rejection = codeZoneRejected, fmt.Sprintf("nodes refused version %d because of this zone: %s", a.Version, why)
			} else if why := predictedHarm(ro.harm, z.live, z.served); exact && why != "" {
				u.code, u.rejection = codeImpactHarmful, fmt.Sprintf("nodes refused version %d because replay of recent traffic predicts harm: %s", a.Version, why)
			}
		}
		found[a.Zone] = u
	}
	return found, s.traceRolledBack(ctx, ids, found)
}

// maxTracedZones limits the history queries of one plan.
const maxTracedZones = 100

// traceRolledBack replaces the version that was live at each zone's rollback with the version that
// introduced the change, if the history has it.
func (s *Builder) traceRolledBack(ctx context.Context, ids []zone.ID, found map[zone.ID]undone) error {
	traced := 0
	for _, id := range ids {
		u := found[id]
		if u.how != undoneRolledBack {
			continue
		}
		if traced++; traced > maxTracedZones {
			break
		}
		edit, err := lastEdit(ctx, s.store, []zone.ID{id}, u.version)
		if err != nil {
			return err
		}
		u.version = cmp.Or(edit.Version, u.version)
		found[id] = u
	}
	return nil
}

// rolloutOutcomes caches rollouts for the duration of one request.
type rolloutOutcomes map[barrier.RolloutID]rolloutOutcome

type rolloutOutcome struct {
	barrier.Rollout
	blame []nodeproto.Blame
	harm  *Impact                    // set if replay predicted harm that was not accepted
	trial *evidence.HealthAssessment // of a reverted rollout
	acked bool                       // some member accepted the change
}

func (o rolloutOutcomes) get(ctx context.Context, s *Builder, id barrier.RolloutID) (rolloutOutcome, error) {
	out, ok := o[id]
	if ok || id == "" || s.cohort == nil {
		return out, nil
	}
	// Only a failed rollout has ballots that matter, and a large cohort's are slow to read.
	failed := func(ro barrier.Rollout) bool { return ro.State == barrier.Aborted || ro.State == barrier.Reverted }
	if newest, err := s.cohort.Rollouts(ctx, 1, 0); err == nil && len(newest) == 1 && newest[0].ID == id && !failed(newest[0]) {
		o[id] = rolloutOutcome{Rollout: newest[0]}
		return o[id], nil
	}
	ro, seats, err := s.cohort.Rollout(ctx, id)
	if err != nil && !errors.Is(err, barrier.ErrUnknown) {
		return out, fmt.Errorf("reading rollout %s: %w", id, err)
	}
	out.Rollout = ro
	for _, seat := range seats {
		out.blame = append(out.blame, nodeproto.ParseBlame(seat.Ballot.Reason)...)
		out.acked = out.acked || seat.Ballot.Vote == barrier.Acked
	}
	if failed(ro) {
		e, err := s.evidence.results(ctx, ro, seats, barrier.Stages{})
		if err != nil {
			return out, err
		}
		if e != nil {
			if out.trial = e.Trial; e.Impact != nil && e.Impact.Harmful && !e.ImpactAccepted {
				out.harm = e.Impact
			}
		}
	}
	o[id] = out
	return out, nil
}

// blameFor returns the first message that concerns z, or "". z may be nil.
func blameFor(blame []nodeproto.Blame, z *zone.Zone) string {
	if z == nil {
		return ""
	}
	for _, b := range blame {
		if b.Zone == z.Name.String() {
			return b.Message
		}
		for host := range z.TLSHosts {
			if b.Host == host.String() {
				return b.Message
			}
		}
	}
	return ""
}

// labelUndone marks changes that were undone as disruptive, and warns of those that nodes refused.
func labelUndone(plan *snapshot.Plan, found map[zone.ID]undone) {
	for i := range plan.Zones {
		z := &plan.Zones[i]
		u := found[z.ID]
		if u.how != "" {
			z.Undone, z.Disruptive, plan.Disruptive = u.how, true, true
			z.Lines = append(z.Lines, snapshot.Line{Kind: "zone", Text: u.message(), Disruptive: true})
		}
		if u.rejection != "" {
			plan.Warnings = append(plan.Warnings, snapshot.Problem{Zone: z.Name, ID: z.ID, Code: u.code, Message: u.rejection})
		}
	}
}
