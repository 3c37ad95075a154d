// Package fair shares limited resources between workspaces. [Owners] maps zones to workspaces on a
// node. A [Budget] limits what one owner holds at a time. [Turns] and [Interleave] order work that
// must wait.
package fair

import (
	"sync"
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/zone"
)

// Owner is who a resource is charged to: a zone's workspace, or the zone itself while that is
// unknown. It is comparable. The zero value is the owner of work that belongs to no zone.
type Owner struct {
	workspace *workspace
	zone      zone.ID
	contested bool
}

// Contested reports whether the node has several workspaces. If not, o may use all of a resource.
func (o Owner) Contested() bool { return o.contested }

// Requests returns the counter of a contested workspace's in-flight requests, or nil. Unlike a
// [Budget], it needs no lock.
func (o Owner) Requests() *atomic.Int64 {
	if !o.contested || o.workspace == nil {
		return nil
	}
	return &o.workspace.requests
}

// ZoneOwner returns the owner of a zone on a node that knows no workspaces.
func ZoneOwner(id zone.ID) Owner { return Owner{zone: id} }

// Workspace returns the workspace's ID, or "" if it is unknown.
func (o Owner) Workspace() string {
	if o.workspace == nil {
		return ""
	}
	return o.workspace.id
}

type workspace struct {
	id    string
	zones int // guarded by Owners.mu

	requests atomic.Int64
}

// Owners holds the workspaces of zones. The zero value knows none, and so does a nil pointer. It is
// safe for concurrent use.
type Owners struct {
	version atomic.Uint64 // counts the changes

	mu     sync.RWMutex
	byZone map[zone.ID]*workspace
	byID   map[string]*workspace
}

// Set records the workspace of a zone, or forgets it if workspaceID is empty.
func (o *Owners) Set(id zone.ID, workspaceID string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	old := o.byZone[id]
	if (Owner{workspace: old}).Workspace() == workspaceID {
		return
	}
	defer o.version.Add(1)
	if old != nil {
		delete(o.byZone, id)
		if old.zones--; old.zones == 0 {
			delete(o.byID, old.id)
		}
	}
	if workspaceID == "" {
		return
	}
	if o.byID == nil {
		o.byZone, o.byID = map[zone.ID]*workspace{}, map[string]*workspace{}
	}
	w := o.byID[workspaceID]
	if w == nil {
		w = &workspace{id: workspaceID}
		o.byID[workspaceID] = w
	}
	w.zones++
	o.byZone[id] = w
}

// Of returns the owner of a zone.
func (o *Owners) Of(id zone.ID) Owner {
	if o == nil || o.version.Load() == 0 {
		return ZoneOwner(id)
	}
	o.mu.RLock()
	defer o.mu.RUnlock()
	owner := Owner{workspace: o.byZone[id], contested: len(o.byID) > 1}
	if owner.workspace == nil {
		owner.zone = id
	}
	return owner
}

// Memo remembers the owner of one zone, so that a request needs neither a lock nor a map. The zero
// value is empty. It is safe for concurrent use.
type Memo struct{ last atomic.Pointer[memo] }

type memo struct {
	owner   Owner
	version uint64
}

// Of is like [Owners.Of]. Every call must have the same arguments.
func (m *Memo) Of(o *Owners, id zone.ID) Owner {
	if o == nil {
		return ZoneOwner(id)
	}
	version := o.version.Load()
	if version == 0 {
		return ZoneOwner(id)
	}
	last := m.last.Load()
	if last == nil || last.version != version {
		last = &memo{o.Of(id), version}
		m.last.Store(last)
	}
	return last.owner
}
