package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Purge rate and retention limits. Package zone limits the size of a single purge.
const (
	// MaxZonePurges and MaxWorkspacePurges limit the number of purges within PurgeWindow.
	MaxZonePurges      = 120
	MaxWorkspacePurges = 600
	PurgeWindow        = time.Minute
	// KeepPurges is how long purges are retained, up to a total of MaxPurges. A node that falls
	// further behind clears its whole cache.
	KeepPurges = 7 * 24 * time.Hour
	MaxPurges  = 100_000
)

// maxPurgeWaiting limits the length of PurgeStatus.Waiting.
const maxPurgeWaiting = 100

// actionPurge is the audit log action for a purge. The entry lists at most maxPurgeTold values.
const (
	actionPurge  = "cache.purge"
	maxPurgeTold = 10
)

// PurgeStatus is a purge and its progress across the fleet.
type PurgeStatus struct {
	model.PurgeRow
	// Nodes counts the caching nodes expected to apply the purge, and Done counts those that have.
	// Pending nodes outside the cohort that have not been seen for a minute count as Silent
	// instead.
	Nodes, Done, Silent int
	// Waiting lists up to 100 pending nodes, sorted by name. It is set only for operators, and
	// never in listings.
	Waiting []string
}

// Purges records cache purges and reports their progress.
type Purges struct {
	store    Store
	index    PurgeIndex
	clock    *model.Clock
	log      *slog.Logger
	count    *model.Counters
	audit    *access.AuditLog
	resolver *access.Resolver
	state    *live.State
	versions *live.Versions
	presence *Presence
}

// Purge makes every node invalidate cached responses of a zone, without changing the configuration.
// Only purge.Kind and purge.Values are used. It requires the editor role.
//
// Purges apply by zone name rather than ID, so a workspace can purge a zone that it has deleted but
// that is still live. Purge returns a *ProblemsError for invalid input and a *PurgeRateError if a
// rate limit is exceeded.
func (s *Purges) Purge(ctx context.Context, p model.Principal, ref string, purge zone.Purge) (PurgeStatus, error) {
	name, err := s.purgeable(ctx, p, model.RoleEditor, ref)
	if err != nil {
		return PurgeStatus{}, err
	}
	if err := s.checkServedFor(ctx, p.Workspace, name); err != nil {
		return PurgeStatus{}, err
	}
	purge, err = zone.Purge{Kind: purge.Kind, Values: purge.Values}.Normalize(name)
	if err != nil {
		return PurgeStatus{}, model.MalformedBy(name, "purge", err)
	}
	purge.Zone, purge.At = name, s.clock.DatabaseNow().Truncate(time.Microsecond)
	row := model.PurgeRow{ID: model.NewID(), Workspace: p.Workspace, By: model.Actor(p), Purge: purge}
	a := s.audit.Entry(p, p.Workspace, actionPurge, name.String())
	told := map[string]any{"purge": row.ID, "kind": string(row.Kind)}
	if n := len(row.Values); n > 0 {
		told["count"], told["values"] = n, row.Values[:min(n, maxPurgeTold)]
	}
	a.Detail = model.AuditDetail(told)
	row.Sequence, err = s.store.AddPurge(ctx, model.NewPurge{
		Row: row, Audit: a, ZoneMost: MaxZonePurges, WorkspaceMost: MaxWorkspacePurges, Window: PurgeWindow,
		KeepAge: KeepPurges, KeepRows: MaxPurges,
	})
	if err != nil {
		return PurgeStatus{}, fmt.Errorf("purging %s: %w", name, err)
	}
	s.count.Purges.Add(1)
	s.log.Info("cache purge recorded",
		"zone", name.String(), "kind", string(row.Kind), "values", len(row.Values), "sequence", row.Sequence, "by", row.By)
	return s.purgeStatus(ctx, p, row)
}

// purgeable checks that p has role and resolves ref to a zone name. The zone must be in p's
// workspace, or have been deleted from it and still be live.
func (s *Purges) purgeable(ctx context.Context, p model.Principal, role model.Role, ref string) (zone.Name, error) {
	z, err := s.resolver.ZoneFor(ctx, p, role, ref)
	if !errors.Is(err, model.ErrNotFound) || errors.Is(err, model.ErrNoRoute) {
		return z.Name, err
	}
	live, owner, liveErr := s.liveOwner(ctx, ref)
	if liveErr != nil || owner != p.Workspace || !model.ScopeCovers(p.Scope, live.Name) {
		return zone.Name{}, cmp.Or(liveErr, err)
	}
	return live.Name, nil
}

// checkServedFor returns an error if the live zone of a name is in another workspace, whose cache the
// purge would empty. A saved zone is no evidence, because anyone can have an unverified one.
func (s *Purges) checkServedFor(ctx context.Context, workspace string, name zone.Name) error {
	owners, err := s.resolver.LookUpZone(ctx, name.String(), "")
	maps.DeleteFunc(owners, func(_ zone.ID, owner string) bool { return owner == workspace })
	if err != nil || len(owners) == 0 {
		return err
	}
	live, owner, err := s.liveOwner(ctx, name.String())
	if err == nil && live != nil && owner != workspace {
		err = model.Malformed(name.String(), "purge", "zone_taken", "the published zone of this name belongs to another workspace, so there is nothing to purge")
	}
	return err
}

// liveOwner returns the live zone whose name or ID is ref, and its workspace. Both are zero if there
// is none.
func (s *Purges) liveOwner(ctx context.Context, ref string) (*zone.Zone, string, error) {
	_, row, err := s.state.ReadLive(ctx)
	if err != nil {
		return nil, "", err
	}
	opened, err := s.versions.OpenLive(ctx, row)
	if err != nil || opened.Snap == nil {
		return nil, "", err
	}
	live := liveZone(opened.Snap, ref)
	if live == nil {
		return nil, "", nil
	}
	owners, err := s.store.ZoneOwners(ctx, []zone.ID{live.ID})
	return live, owners[live.ID], err
}

// liveZone returns the zone in snap whose name or ID is ref, or nil.
func liveZone(snap *snapshot.Snapshot, ref string) *zone.Zone {
	if id, err := zone.ParseID(ref); err == nil {
		return snap.Zone(id)
	}
	name, err := zone.ParseName(ref)
	if err != nil {
		return nil
	}
	for z := range snap.Zones() {
		if z.Name == name {
			return z
		}
	}
	return nil
}

// PurgeByID returns the status of a purge. It requires the viewer role.
func (s *Purges) PurgeByID(ctx context.Context, p model.Principal, ref, id string) (PurgeStatus, error) {
	name, err := s.purgeable(ctx, p, model.RoleViewer, ref)
	if err != nil {
		return PurgeStatus{}, err
	}
	row, err := s.store.Purge(ctx, p.Workspace, name, id)
	if err != nil {
		return PurgeStatus{}, err
	}
	return s.purgeStatus(ctx, p, row)
}

func (s *Purges) purgeStatus(ctx context.Context, p model.Principal, row model.PurgeRow) (PurgeStatus, error) {
	all, err := s.purgeStatuses(ctx, p, []model.PurgeRow{row}, true)
	if err != nil {
		return PurgeStatus{}, err
	}
	return all[0], nil
}

// ListPurges lists a zone's retained purges, newest first. It requires the viewer role.
func (s *Purges) ListPurges(ctx context.Context, p model.Principal, ref string, page model.Page) (model.Listing[PurgeStatus], error) {
	name, err := s.purgeable(ctx, p, model.RoleViewer, ref)
	if err != nil {
		return model.Listing[PurgeStatus]{}, err
	}
	if page, err = model.CheckPage(page); err != nil {
		return model.Listing[PurgeStatus]{}, err
	}
	l, err := s.index.PurgePage(ctx, p.Workspace, name, page)
	if err != nil {
		return model.Listing[PurgeStatus]{}, fmt.Errorf("listing purges of %s: %w", name, err)
	}
	all, err := s.purgeStatuses(ctx, p, l.Items, false)
	if err != nil {
		return model.Listing[PurgeStatus]{}, err
	}
	return model.Listing[PurgeStatus]{Items: all, Next: l.Next}, nil
}

// purgeStatuses computes each purge's progress from the nodes' latest acknowledgements. If names is
// set, it also fills in Waiting.
func (s *Purges) purgeStatuses(ctx context.Context, p model.Principal, rows []model.PurgeRow, names bool) ([]PurgeStatus, error) {
	out := make([]PurgeStatus, len(rows))
	if len(rows) == 0 {
		return out, nil
	}
	fleet, err := s.purgedNodes(ctx)
	if err != nil {
		return nil, err
	}
	for i, row := range rows {
		st := &out[i]
		st.PurgeRow = row
		done := 0
		for _, part := range []struct {
			nodes []purgedNode
			left  *int
		}{{fleet.heard, &st.Nodes}, {fleet.quiet, &st.Silent}} {
			first, _ := slices.BinarySearchFunc(part.nodes, row.Sequence, func(n purgedNode, sequence uint64) int {
				return cmp.Compare(n.sequence, sequence)
			})
			*part.left = first
			done += len(part.nodes) - first
		}
		if names && p.Operator {
			for _, n := range fleet.heard[:min(st.Nodes, maxPurgeWaiting)] {
				st.Waiting = append(st.Waiting, n.name)
			}
			slices.Sort(st.Waiting)
		}
		st.Nodes, st.Done = st.Nodes+done, done
	}
	return out, nil
}

// purgedNode is a caching node and the sequence number of the last purge it applied.
type purgedNode struct {
	name     string
	sequence uint64
}

// purgedNodes lists the caching nodes, furthest behind first. Purges wait for the nodes in heard,
// but not for those in quiet.
type purgedNodes struct{ heard, quiet []purgedNode }

func (s *Purges) purgedNodes(ctx context.Context) (purgedNodes, error) {
	var fleet purgedNodes
	census, err := s.presence.Census(ctx)
	if err != nil {
		return fleet, err
	}
	nodes := census.Nodes
	numbers := map[uint64]bool{}
	for _, n := range nodes {
		if n.Acked != nil && n.Acked.Purged != nil {
			numbers[n.Acked.Purged.Sequence] = true
		}
	}
	ids, err := s.store.PurgeIDs(ctx, slices.Collect(maps.Keys(numbers)))
	if err != nil {
		return fleet, err
	}
	for _, n := range nodes {
		if n.Acked == nil || n.Acked.Purged == nil {
			continue // the node has no cache
		}
		at := purgedNode{name: n.Name}
		// Ignore progress made against a log that was lost in a restore.
		if m := *n.Acked.Purged; m.ID == ids[m.Sequence] {
			at.sequence = m.Sequence
		}
		if !census.Awaits(&n) {
			fleet.quiet = append(fleet.quiet, at)
		} else {
			fleet.heard = append(fleet.heard, at)
		}
	}
	for _, part := range [][]purgedNode{fleet.heard, fleet.quiet} {
		slices.SortFunc(part, func(a, b purgedNode) int {
			return cmp.Or(cmp.Compare(a.sequence, b.sequence), cmp.Compare(a.name, b.name))
		})
	}
	return fleet, nil
}
