package control

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// The messages of ConfigStatus.
const (
	MessageUnpublished = "Your saved configuration differs from what is being served. It goes live on the next apply."
	MessagePublished   = "Everything you have saved is being served."
	MessageNotServed   = "Your saved configuration is published, but nodes do not serve all of it."
)

// ConfigStatus reports whether a workspace's saved configuration is published and served. Live is
// nil before the first publication.
type ConfigStatus struct {
	Live                  *SnapshotRow
	HasUnpublishedChanges bool
	Message               string
	Workspace             string // workspace name
	// NotServed is nil unless nodes fail to serve the live configuration of the workspace.
	NotServed *NotServed
}

// ConfigStatus compares the caller's saved zones with the live snapshot. It requires the viewer
// role. Concurrent calls share one database read and one build per workspace, but never use data
// read before the call began.
func (s *Service) ConfigStatus(ctx context.Context, p Principal) (ConfigStatus, error) {
	if err := p.may(RoleViewer); err != nil {
		return ConfigStatus{}, err
	}
	saved, err := s.rows.do(ctx, s.readSaved)
	if err != nil {
		return ConfigStatus{}, err
	}
	changed, err := saved.differs(ctx, s, p.Workspace)
	if err != nil {
		return ConfigStatus{}, err
	}
	st := ConfigStatus{
		Live: saved.live, HasUnpublishedChanges: changed, Message: MessagePublished, Workspace: p.WorkspaceName,
	}
	if problems := saved.servingProblems(p); problems != nil {
		st.NotServed, st.Message = &NotServed{problems}, MessageNotServed
	}
	if changed {
		st.Message = MessageUnpublished
	}
	return st, nil
}

// savedRows holds the saved zones of all workspaces. It caches, per workspace, whether they differ
// from the live snapshot.
type savedRows struct {
	live    *SnapshotRow
	old     *snapshot.Snapshot
	zones   map[string][]snapshot.ZoneInput // by workspace
	orphans map[zone.ID]bool                // live zones that have been deleted from the store
	byID    map[string]snapshot.ZoneInput   // only zones with TLS hosts
	epoch   uint64
	ahead   *AheadNode
	nodes   fleet

	mu    sync.Mutex // serializes comparisons
	asked map[string]bool
}

// readSaved loads the saved configuration and the live snapshot.
func (s *Service) readSaved(ctx context.Context) (*savedRows, error) {
	done, err := s.buildSlot(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	platform, live, err := s.readLive(ctx)
	if err != nil {
		return nil, err
	}
	inputs, err := s.store.ReadConfiguration(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the configuration: %w", err)
	}
	r := &savedRows{
		live: live, zones: make(map[string][]snapshot.ZoneInput),
		orphans: make(map[zone.ID]bool), asked: make(map[string]bool),
		byID: make(map[string]snapshot.ZoneInput), epoch: platform.Epoch, ahead: platform.Ahead,
	}
	if r.nodes, err = s.activeNodes(ctx); err != nil {
		return nil, err
	}
	if r.old, err = s.openLive(ctx, live); err != nil {
		return nil, err
	}
	if r.old != nil {
		for z := range r.old.Zones() {
			r.orphans[z.ID] = true
		}
	}
	for _, in := range inputs {
		r.zones[in.Workspace] = append(r.zones[in.Workspace], in)
		delete(r.orphans, in.Zone.ID)
		if len(in.Zone.TLSHosts) > 0 {
			r.byID[string(in.Zone.ID)] = in
		}
	}
	return r, nil
}

// differs reports whether an apply would change the live configuration of workspace ws.
func (r *savedRows) differs(ctx context.Context, s *Service, ws string) (bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if changed, known := r.asked[ws]; known {
		return changed, nil
	}
	changed, err := r.zonesDiffer(s, ws)
	if err == nil && !changed && len(r.orphans) > 0 {
		changed, err = s.deletedBy(ctx, ws, r.live, func(id zone.ID) bool { return r.orphans[id] })
	}
	if err != nil {
		return false, err
	}
	r.asked[ws] = changed
	return changed, nil
}

// zonesDiffer reports whether any of the workspace's saved zones differs from its live version.
func (r *savedRows) zonesDiffer(s *Service, ws string) (bool, error) {
	own := r.zones[ws]
	if len(own) == 0 {
		return false, nil
	}
	if r.old == nil {
		return true, nil
	}
	snap, _, _, err := s.build(own, r.old, false, nil)
	var problems *ProblemsError
	switch {
	case errors.As(err, &problems):
		return servedDiffers(own, r.old)
	case err != nil:
		return false, err
	}
	return len(snap.Delta(r.old).Changed) > 0, nil
}

// servedDiffers compares zones that fail to build with their live versions. They may be identical,
// because validation depends on more than the zone's own data.
func servedDiffers(own []snapshot.ZoneInput, old *snapshot.Snapshot) (bool, error) {
	for _, in := range own {
		was := old.Zone(in.Zone.ID)
		if was == nil {
			return true, nil
		}
		a, err := encode(in.Zone.Served())
		if err != nil {
			return false, err
		}
		b, err := encode(was)
		if err != nil {
			return false, err
		}
		if !bytes.Equal(a, b) {
			return true, nil
		}
	}
	return false, nil
}

// Limits for deletedBy: the number of audit log pages to read, and the clock skew to allow between
// processes.
const (
	deletedPages = 100
	deletedSkew  = time.Hour
)

// deletedBy reports whether workspace ws deleted a zone whose ID satisfies which. It searches the
// workspace's audit log back to when the live content was built.
func (s *Service) deletedBy(ctx context.Context, ws string, live *SnapshotRow, which func(zone.ID) bool) (bool, error) {
	// A resealed version repeats its parent's content, so the deletion may be older than the version.
	built := *live
	for built.ParentVersion != 0 {
		parent, err := s.store.SnapshotByVersion(ctx, built.ParentVersion)
		if err != nil {
			return false, fmt.Errorf("reading version %d: %w", built.ParentVersion, err)
		}
		if parent.ContentHash != live.ContentHash {
			break
		}
		built = parent
	}
	since := built.CreatedAt.Add(-deletedSkew)
	page := Page{Limit: MaxPage}
	for range deletedPages {
		rows, err := s.store.ListAudit(ctx, ws, page)
		if err != nil {
			return false, fmt.Errorf("reading the audit log: %w", err)
		}
		for _, a := range rows {
			if a.At.Before(since) {
				return false, nil
			}
			if a.Action != actionZoneDelete {
				continue
			}
			var d map[string]string
			if json.Unmarshal([]byte(a.Detail), &d) == nil && which(zone.ID(d[detailZoneID])) {
				return true, nil
			}
		}
		if len(rows) < page.Limit {
			break
		}
		page.After = rows[len(rows)-1].ID
	}
	return false, nil
}
