package timeline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file lists the entries whose harm was accepted or overridden. They are the first suspects in an
// incident, and no safeguard reports them.

const (
	acceptedFor = 24 * time.Hour
	// maxExamined limits the acceptances that one request compares with the live version.
	maxExamined = 100
)

// An Acceptance is what a publication's audit entry says about the harm to one zone.
type Acceptance struct {
	Zone  string `json:"-"`
	Actor string `json:"-"`

	Harm  string  `json:"accepted"`
	Share float64 `json:"accepted_share"` // the largest share of a host's traffic, if replay knows one
	// Predicted is false if the author has only overridden a guard.
	Predicted bool `json:"accepted_predicted"`
	// OnlyAuth means that the only harm is a new password or sign-in, which is the purpose of the edit.
	OnlyAuth bool `json:"accepted_only_auth"`
	// These fields identify the entry. From is set for a rollback of all zones.
	Change  string `json:"change"`
	Version uint64 `json:"version"`
	From    uint64 `json:"from_version"`
}

func (a Acceptance) entryID() string {
	switch {
	case a.Change != "":
		return a.Change
	case a.From != 0:
		return fmt.Sprintf("v%d-v%d", a.From, a.Version)
	}
	return fmt.Sprint("v", a.Version)
}

// AcceptanceStore reads acceptances from the audit log.
type AcceptanceStore interface {
	// Acceptances lists those that went live after a time, newest first. An empty workspace or
	// zone selects all.
	Acceptances(ctx context.Context, workspace, zone string, after time.Time) ([]Acceptance, error)
}

// Accepted returns up to page.Limit entries of the last day whose harm was accepted or overridden, and
// that are still in effect. If ref is not empty, it selects a zone. The entries have Zone and Accepted.
// It omits those that only require authentication, because undoing one opens a private page.
func (t *Timeline) Accepted(ctx context.Context, p model.Principal, ref string, page model.Page) (entries []*Entry, _ error) {
	page, err := model.CheckPage(page)
	if err != nil {
		return nil, err
	}
	workspace := ""
	if !p.Operator {
		if err := p.MayView(); err != nil {
			return nil, err
		}
		workspace = p.Workspace
	}
	selected, err := t.newReader(ctx, p, Query{Zone: ref})
	if err != nil || !selected.readsContent() {
		return nil, err
	}
	zoneName := ""
	if ref != "" {
		only, err := t.nameOf(ctx, ref)
		if err != nil || only.IsZero() {
			return nil, err
		}
		zoneName = only.String()
	}
	all, err := t.acceptances.Acceptances(ctx, workspace, zoneName, t.clock.Now().Add(-acceptedFor))
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(a Acceptance) bool { return a.OnlyAuth || !model.ScopeCoversRef(p.Scope, a.Zone) })
	listed := map[string]bool{}
	for _, a := range inTurns(all)[:min(len(all), maxExamined)] {
		if len(entries) == page.Limit {
			break
		}
		if listed[a.entryID()] {
			continue
		}
		e, err := t.acceptedEntry(ctx, p, a)
		// The zone may have left the caller's workspace since.
		if err != nil && !errors.Is(err, model.ErrNotFound) {
			return nil, err
		}
		if e != nil {
			listed[a.entryID()] = true
			entries = append(entries, e)
		}
	}
	return entries, nil
}

// nameOf resolves a zone's name or ID to its name, or returns the zero value.
func (t *Timeline) nameOf(ctx context.Context, ref string) (zone.Name, error) {
	if id, err := zone.ParseID(ref); err == nil {
		return t.liveName(ctx, id)
	}
	name, _ := zone.ParseName(ref)
	return name, nil
}

// inTurns orders acceptances so that a busy author cannot hide another's. Each author of each zone gets
// one place in every round, and uses it for the largest remaining harm, or else the newest. For example,
// a script has banned 200 addresses and then all visitors: that ban and a colleague's older mistake come
// first. Likewise, a publication of many zones gets one place in every round. After the first round, all
// predicted harm precedes the mere overrides.
func inTurns(newestFirst []Acceptance) []Acceptance {
	ordered := slices.Clone(newestFirst)
	slices.SortStableFunc(ordered, func(a, b Acceptance) int { return cmp.Or(predictedFirst(a, b), cmp.Compare(b.Share, a.Share)) })
	round, byAuthor, byEntry := map[Acceptance]int{}, map[[2]string]int{}, map[string]int{}
	for _, a := range ordered {
		author := [2]string{a.Zone, a.Actor}
		round[a] = max(byAuthor[author], byEntry[a.entryID()])
		byAuthor[author]++
		byEntry[a.entryID()]++
	}
	slices.SortStableFunc(ordered, func(a, b Acceptance) int {
		firstRound := cmp.Compare(min(round[a], 1), min(round[b], 1))
		return cmp.Or(firstRound, predictedFirst(a, b), cmp.Compare(round[a], round[b]))
	})
	return ordered
}

func predictedFirst(a, b Acceptance) int {
	switch {
	case a.Predicted == b.Predicted:
		return 0
	case a.Predicted:
		return -1
	}
	return 1
}

// acceptedEntry returns the entry of an acceptance, or nil if none of its edits is live.
func (t *Timeline) acceptedEntry(ctx context.Context, p model.Principal, a Acceptance) (*Entry, error) {
	r, err := t.newReader(ctx, p, Query{Zone: a.Zone})
	if err != nil {
		return nil, err
	}
	e, err := r.find(ctx, a.entryID())
	// A tenant sees a change of several workspaces as a version.
	if errors.Is(err, model.ErrNotFound) {
		e, err = r.findVersion(ctx, a.Version)
	}
	if err != nil || e == nil || e.Undone || e.State != change.Published {
		return nil, err
	}
	if err := r.finish(ctx, []*Entry{e}); err != nil || e.Undone {
		return nil, err
	}
	e.Accepted, e.Predicted = a.Harm, a.Predicted
	if e.Zone, err = zone.ParseName(a.Zone); err != nil {
		return nil, err
	}
	remains, err := r.compareAccepted(ctx, e)
	if err != nil || !remains {
		return nil, err
	}
	return e, nil
}

// compareAccepted reports whether one of e's edits of the zone may still be live, which none is after a
// repair by hand. It also sets e.Conflict.
func (r *reader) compareAccepted(ctx context.Context, e *Entry) (remains bool, _ error) {
	edits := e.traces
	if e.Change != nil {
		for _, content := range r.contents(e.Change.Change) {
			edits = slices.Concat(edits, content.Edits)
		}
	}
	_, row, err := r.state.ReadLive(ctx)
	if err != nil {
		return false, err
	}
	current, err := r.versions.OpenLive(ctx, row)
	if err != nil || current.Unreadable {
		return true, err
	}
	live := r.zoneOf(current.Snap)
	switch {
	case live == nil:
		return e.Action == snapshot.ActionRemove, nil
	case e.Action == snapshot.ActionRemove: // the zone has been added again
		return false, nil
	case e.Action == snapshot.ActionAdd, len(edits) == 0: // the edits of a large version are unknown
		return true, nil
	}
	revert := change.ZoneContent{Edits: change.Inverse(edits)}
	if obstacles := revert.Obstacles(live); len(obstacles) > 0 {
		first := obstacles[0]
		value, _ := change.ItemsOf(live).Get(first.Item) // Obstacles has read it
		e.Conflict = fmt.Sprintf("a later change %s; %s", change.CauseOfConflict(first, value), change.RepairAdvice(e.Zone, first.Item))
	}
	fields, err := change.FieldsOf(edits...)
	return fields.StateIn(live).Remains(), err
}
