package delegation

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonelookup"
)

// Platform is the inside view, with which observations are compared.
type Platform interface {
	// Live returns the confirmed configuration, or nil if there is none.
	Live(ctx context.Context) (*snapshot.Snapshot, error)
	Published(ctx context.Context, id zone.ID) (bool, error)
	// Expect returns nil if the zone is not published.
	Expect(ctx context.Context, z model.ZoneRow) (*Expected, error)
	Fleet(ctx context.Context) (Fleet, error)
}

// Expected describes the current data of a zone.
type Expected struct {
	Serial uint32
	// Keys is empty if the zone is not signed.
	Keys []zonedns.Key
	// Transferred is set if the zone can have secondaries. Notified lists some of them.
	Transferred bool
	Notified    []netip.AddrPort
	// Poll is how long a secondary may take to find a new serial without a NOTIFY.
	Poll time.Duration
	// NameServers has the targets of the zone's NS records.
	NameServers []string
	// Leaving is set while the signed zone moves to another provider.
	Leaving bool
}

// Fleet describes the connected nodes that serve DNS.
type Fleet struct {
	ServesDNS bool
	// Exposed is set if a node listens for queries from other machines.
	Exposed   bool
	Addresses []netip.Addr
	Grants    origingrant.RangeRule
}

// StateReader reads the DNS state of a zone. It returns ErrNotFound if there is none.
type StateReader interface {
	Get(ctx context.Context, name zone.Name) (zonedns.Row, error)
}

type platform struct {
	states   StateReader
	state    *live.State
	versions *live.Versions
	problems *fleet.Problems
	grants   func(context.Context) (origingrant.RangeRule, error)
}

// NewPlatform returns the Platform of a control plane.
func NewPlatform(states StateReader, l live.Services, f fleet.Services) Platform {
	return platform{states: states, state: l.State, versions: l.Versions, problems: f.Problems, grants: f.Grants.Ranges}
}

func (p platform) open(ctx context.Context) (*live.View, *snapshot.Snapshot, error) {
	view, err := p.state.Current(ctx)
	if err != nil {
		return nil, nil, err
	}
	version, err := p.versions.OpenLive(ctx, view.Row)
	return view, version.Snap, err
}

func (p platform) Live(ctx context.Context) (*snapshot.Snapshot, error) {
	_, snap, err := p.open(ctx)
	return snap, err
}

func (p platform) Published(ctx context.Context, id zone.ID) (bool, error) {
	snap, err := p.Live(ctx)
	return model.ZoneIn(snap, id) != nil, err
}

func (p platform) Expect(ctx context.Context, z model.ZoneRow) (*Expected, error) {
	view, snap, err := p.open(ctx)
	served := model.ZoneIn(snap, z.ID)
	if err != nil || served == nil {
		return nil, err
	}
	soa := served.EffectiveSOA()
	want := &Expected{
		Serial: zonedns.GenerationSerial(view.Epoch, view.Generation), NameServers: nameServersOf(served),
		Poll: (time.Duration(soa.Refresh) + time.Duration(soa.Retry)) * time.Second,
	}
	r, err := p.states.Get(ctx, z.Name)
	if errors.Is(err, model.ErrNotFound) {
		return want, nil
	}
	if err != nil {
		return nil, err
	}
	want.Serial, want.Keys, want.Leaving = r.Head.Serial, r.DNSSEC.Keys, r.DNSSEC.Leaving()
	want.Transferred, want.Notified = r.Transferred(), r.Secondaries()
	return want, nil
}

// nameServersOf returns the targets of a zone's apex NS records.
func nameServersOf(z *zone.Zone) (names []string) {
	for _, r := range zonelookup.New(z).Saved(z.Name) {
		if r.Type == zone.TypeNS {
			names = append(names, r.Target().String())
		}
	}
	return names
}

// noWorkspace selects the nodes' reports without the problems of any zone.
const noWorkspace = "-"

func (p platform) Fleet(ctx context.Context) (f Fleet, _ error) {
	nodes, err := p.problems.Nodes(ctx, noWorkspace)
	if err != nil {
		return f, err
	}
	for i := range nodes {
		build := model.BuildOf(&nodes[i].Node)
		if build == nil || !build.ServesDNS {
			continue
		}
		f.ServesDNS = true
		f.Addresses = append(f.Addresses, build.Addresses...)
		bound, err := netip.ParseAddrPort(nodes[i].Listen.DNS)
		if err != nil || bound.Addr().IsLoopback() {
			continue
		}
		f.Exposed = true
		if !bound.Addr().IsUnspecified() {
			f.Addresses = append(f.Addresses, bound.Addr())
		}
	}
	f.Grants, err = p.grants(ctx)
	return f, err
}
