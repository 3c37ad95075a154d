// Package timeline lists what happened to a zone, newest first: its changes, the versions that have
// no change, and the rollbacks of the platform that altered it. It changes nothing.
package timeline

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone"
)

// Source is where an entry comes from.
type Source string

// The sources of entries.
const (
	FromChange   Source = "change"
	FromVersion  Source = "version"
	FromRollback Source = "rollback"
)

// Entry is one event, as one caller may see it.
type Entry struct {
	// ID is what an undo takes: a change's ID, a version such as v12, or a rollback such as v12-v10.
	ID     string
	Source Source
	Change *publish.ChangeView // nil unless Source is FromChange
	// Position is zero for an entry that was never published or tried. InEffect and Accepted set Zone.
	Position Position
	Zone     zone.Name

	Action          string // add, change or remove, of the zone
	Summary         string
	Accepted        string // the harm that its author accepted; only Timeline.Accepted sets it and the next two
	Predicted       bool   // that harm was predicted, and was not only a risk
	Conflict        string // why an undo would fail, and what to do instead
	Author, Message string
	Editors         []string // of the saved edits that it published, if they are known
	At              time.Time
	State           change.State
	Undone          bool
	CanUndo         bool
	Rollout         barrier.RolloutID

	// Version is the version that contains the entry, and Previous the one that it replaced. Either is
	// 0 if there is none. Previous is known only in the timeline of a zone.
	Version, Previous uint64
	// Undoes is the one version whose edits a bake has rolled back, or 0. Later edits have stayed.
	Undoes uint64
	// Restores is the version whose content a rollback brought back, or 0.
	Restores uint64
	Live     bool // the zone's live content comes from Version
	Pruned   bool // the content of Version was deleted

	// Zones holds the differences, and NoDiff says why there are none. Only Timeline.Entry sets them.
	Zones  []plan.ZoneChange
	NoDiff string

	// BuiltAt is when Version was built. A listing without a zone leaves it zero.
	BuiltAt time.Time
	Reach   Reach
	// Only Timeline.Entry sets these. UndoneBy is nil if the undo is not among the zone's latest entries.
	UndoneBy        *Entry
	AcceptedEffects []string

	run          Run           // zero unless Query.Runs is set
	incomparable bool          // Version or Previous was pruned
	versionBytes int64         // the size of both
	traces       []change.Edit // nil for a change, and if they are unknown
}

// Config holds what this package needs.
type Config struct {
	Store   Store
	Cohort  model.Cohort
	Editors EditorStore
	Builder *build.Builder
	Changes *publish.Changes

	Acceptances AcceptanceStore
	Runs        RunStore
	Clock       *model.Clock
}

// Timeline reads timelines. Operators see every workspace, members their own, and scoped tokens
// their zones.
type Timeline struct {
	store     Store
	cohort    model.Cohort
	editors   EditorStore
	resolver  *access.Resolver
	state     *live.State
	versions  *live.Versions
	builder   *build.Builder
	changes   *publish.Changes
	summaries summaryCache

	acceptances AcceptanceStore
	runs        RunStore
	clock       *model.Clock
}

// New returns a Timeline. It does not access the store.
func New(c Config, a access.Services, l live.Services) *Timeline {
	return &Timeline{
		store: c.Store, cohort: c.Cohort, editors: c.Editors, builder: c.Builder, changes: c.Changes,
		resolver: a.Resolver, state: l.State, versions: l.Versions, acceptances: c.Acceptances, runs: c.Runs, clock: c.Clock,
	}
}

// Query selects entries.
type Query struct {
	// Zone is a name or ID. If it is empty, the timeline has only the changes, but of all zones.
	Zone string
	Open bool // only changes that are queued or on trial
	Runs bool // of consecutive dynamic updates of Zone, only the last
}

// reader serves one request.
type reader struct {
	*Timeline
	p     model.Principal
	query Query
	ids   []zone.ID // that the zone has had; nil for all zones
	// zones holds the zone of each version that the request has opened, or nil where it is absent.
	zones map[uint64]*zone.Zone
}

// newReader checks that p may read the zone of q. Without a zone, Changes checks p.
func (t *Timeline) newReader(ctx context.Context, p model.Principal, q Query) (*reader, error) {
	r := &reader{Timeline: t, p: p, query: q, zones: map[uint64]*zone.Zone{}}
	if q.Zone == "" {
		return r, nil
	}
	workspace := ""
	if !p.Operator {
		if err := p.MayView(); err != nil {
			return nil, err
		}
		workspace = p.Workspace
	}
	if !r.readsContent() {
		return nil, model.ErrOutOfScope
	}
	owners, err := t.resolver.LookUpZone(ctx, q.Zone, workspace)
	if err != nil {
		return nil, err
	}
	if len(owners) == 0 || !model.ScopeCoversRef(p.Scope, q.Zone) {
		return nil, fmt.Errorf("zone %.300q: %w", q.Zone, model.ErrNotFound)
	}
	r.ids = slices.Sorted(maps.Keys(owners))
	return r, nil
}

// readsContent is false for a token that may follow changes but not read zones.
func (r *reader) readsContent() bool { return model.ScopeAllows(r.p.Scope, model.TokenRead) }

// List returns a page of entries, newest first. A page can have fewer items than its limit.
func (t *Timeline) List(ctx context.Context, p model.Principal, q Query, page model.Page) (none model.Listing[*Entry], _ error) {
	r, err := t.newReader(ctx, p, q)
	if err != nil {
		return none, err
	}
	page, err = model.CheckPage(page)
	if err != nil {
		return none, err
	}
	reads := []readFunc{r.readChanges}
	if r.ids != nil && !q.Open {
		reads = append(reads, r.readVersions, r.readRollbacks)
	}
	l, err := merge(ctx, reads, page)
	if err != nil {
		return none, err
	}
	describeRuns(l.Items)
	return l, r.finish(ctx, l.Items)
}

// finish gives entries their outcomes and summaries, and conceals what the caller must not see.
func (r *reader) finish(ctx context.Context, entries []*Entry) error {
	if err := r.complete(ctx, entries); err != nil {
		return err
	}
	if err := r.summarize(ctx, entries); err != nil {
		return err
	}
	return r.judge(ctx, entries)
}

// Entry returns one entry with its differences. If ref names a zone, they are limited to it. Only a
// change can be found without a zone.
func (t *Timeline) Entry(ctx context.Context, p model.Principal, ref, id string) (*Entry, error) {
	r, err := t.newReader(ctx, p, Query{Zone: ref})
	if err != nil {
		return nil, err
	}
	e, err := r.find(ctx, id)
	if err != nil {
		return nil, err
	}
	if e == nil {
		return nil, fmt.Errorf("timeline entry %.80q: %w", id, model.ErrNotFound)
	}
	if err := r.complete(ctx, []*Entry{e}); err != nil {
		return nil, err
	}
	e.Zones, e.NoDiff, err = r.differences(ctx, e)
	if err != nil {
		return nil, err
	}
	if err := r.describe(e, e.Zones, e.NoDiff); err != nil {
		return nil, err
	}
	if err := r.judge(ctx, []*Entry{e}); err != nil {
		return nil, err
	}
	return e, r.explain(ctx, e)
}
