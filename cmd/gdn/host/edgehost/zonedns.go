package edgehost

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// dnsMarker is a file in the state directory with the number of DNS states that the node has stored.
// It is empty if the node has yet to learn that number, and absent if the number is 0. Losing the
// journal of managed state therefore does not make the node serve a signed zone without signatures.
const dnsMarker = "zone-dns"

// dnsState feeds the DNS server's table from managed state.
type dnsState struct {
	table zonedns.Table
	e     *Edge
	// uncompiled is set from a change of the table until it is stored, and the live view has its updates.
	uncompiled atomic.Bool
	// compiling keeps a view from going live with older updates than the one that it replaces.
	compiling sync.Mutex
	// resolved is the view whose alias targets are in use. compiling guards it.
	resolved *edge.View

	mu     sync.Mutex
	held   map[zone.Name]heldState
	failed map[zone.Name]error // why the newest state was rejected or is incomplete
	// marked is the content of dnsMarker: -1 if it is empty, and 0 if it is absent.
	marked int
}

// heldState describes a state in the table.
type heldState struct {
	record   string // in its signed form
	checksum uint64
}

func newDNSState(e *Edge) *dnsState {
	return &dnsState{e: e, held: map[zone.Name]heldState{}, failed: map[zone.Name]error{}}
}

// boot stops DNS answers if the node may lack a state. Call it after the journal is loaded.
func (d *dnsState) boot() {
	d.table.Renew(d.e.cfg.Now())
	d.releaseUpdates()
	d.mu.Lock()
	defer d.mu.Unlock()
	text, err := d.e.state.Read(dnsMarker, 32)
	if !errors.Is(err, fs.ErrNotExist) {
		if d.marked, err = strconv.Atoi(string(text)); err != nil {
			d.marked = -1
		}
	}
	d.table.SetAwaiting(d.marked < 0 && !d.e.managed.Status().Settled || d.marked > len(d.held))
}

// renewalCheck is the time between checks of whether transferred signatures need a renewal.
const renewalCheck = time.Minute

// renew keeps the signatures of transfers valid without a control plane, until ctx is done.
func (d *dnsState) renew(ctx context.Context) {
	for wait.Sleep(ctx, renewalCheck) {
		d.table.Renew(d.e.cfg.Now())
	}
}

// signaturesEnd returns the earliest expiry of the signatures that the node would transfer, in Unix time.
func (d *dnsState) signaturesEnd() float64 {
	first := math.Inf(1)
	for s := range d.table.All() {
		if !s.Head.SignedAt.IsZero() {
			_, until := s.Head.Validity()
			first = min(first, float64(until.Unix()))
		}
	}
	return first
}

// await stops DNS answers until current is called, also after a restart.
func (d *dnsState) await() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.table.SetAwaiting(true)
	d.mark(-1)
}

// current is called when the node has every record of the control plane.
func (d *dnsState) current() {
	d.releaseUpdates()
	d.mu.Lock()
	d.mark(len(d.held))
	inUse := len(d.held)+len(d.failed) > 0
	d.mu.Unlock()
	if d.table.Awaiting() {
		d.table.SetAwaiting(false)
		d.table.Touch()
	}
	if inUse {
		d.e.dnsReports.current(d.e.managed.Status().Stored)
	}
}

func (d *dnsState) mark(n int) {
	var err error
	switch {
	case n == d.marked:
	case n == 0:
		err = d.e.state.Remove(dnsMarker)
	case n < 0:
		err = d.e.state.Write(dnsMarker)
	default:
		err = d.e.state.Write(dnsMarker, []byte(strconv.Itoa(n)))
	}
	if err != nil {
		d.e.cfg.Logger.Error("could not record that the node needs DNS keys; it may serve signed zones without signatures right after a restart", "error", err)
		return
	}
	d.marked = n
}

func (d *dnsState) put(k managed.Key, value map[string]string) error {
	if len(value) == 0 {
		return nil // these kinds are never withdrawn
	}
	if k.Kind == managed.KindFleetDNS {
		f, err := zonedns.Decode[zonedns.Fleet](value)
		if err == nil {
			d.table.SetFleet(f)
		}
		return err
	}
	name, err := zone.ParseName(k.Name)
	if err != nil {
		return err
	}
	s, err := zonedns.Decode[zonedns.State](value)
	if err == nil {
		d.uncompiled.Store(true)
		err = d.table.Put(s, d.e.cfg.SecretIdentities)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failed[name] = err; err != nil {
		return err
	}
	d.held[name] = heldState{checksum: s.Checksum()}
	if d.failed[name] = d.table.Get(zonedns.Apex(name)).Err; d.failed[name] == nil {
		delete(d.failed, name)
	} else {
		d.e.cfg.Logger.Error("cannot decrypt a zone's DNS keys; check GUARDYN_SECRET_IDENTITIES", "zone", k.Name, "error", d.failed[name])
	}
	return nil
}

// installed keeps the signed form of a record, which the control plane may ask for.
func (d *dnsState) installed(k managed.Key, record string) {
	if k.Kind != managed.KindZoneDNS {
		return
	}
	name, _ := zone.ParseName(k.Name) // put has parsed it
	d.mu.Lock()
	defer d.mu.Unlock()
	if h, ok := d.held[name]; ok {
		h.record = record
		d.held[name] = h
	}
}
