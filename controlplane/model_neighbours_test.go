package controlplane_test

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/undo"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/test/support/neighbours"
	"github.com/guardyn-edge/guardyn/zone"
)

// amongNeighbours lets neighbours work between a mistake and its undo, or its rollback by a bake. Their
// edits stay for the later steps.
func (s *simulation) amongNeighbours(m choice) {
	if s.frozen {
		return
	}
	byBake := m.b%2 == 1
	if byBake && !s.trials {
		s.toggleTrials(m)
	}
	s.drain()
	ctx, i, platform := s.t.Context(), modelItems[m.a%len(modelItems)], modelPlatform{s}
	before := got(platform.Live(ctx, i.zone))(s.t)
	mistake := s.makeMistake(i)
	if mistake == nil {
		return
	}
	baking := s.confirmed
	otherZone := modelZones[1-slices.Index(modelZones, i.zone)]
	source := neighbours.New(uint64(s.values<<8+m.c), platform, otherZone)
	s.must("the neighbours", source.Follow(ctx, before))

	edit := mistake.edits[i]
	want, _ := edit.undone(i, s.live[i])
	if byBake {
		s.confirmed = baking
		s.failBakeOf(i.zone)
	} else {
		s.logf("the operator undoes %s", mistake.id)
		s.intent = request{reverts: mistake.edits, target: mistake}
		_, err := s.plane.Undo().Undo(ctx, s.operator, undo.Request{Change: mistake.id})
		s.must("the undo among neighbours", err)
	}
	s.drain()
	if s.live[i] != want || slices.Contains(strings.Fields(want), edit.after) {
		s.failf("after the mistake %q was taken back, %s is %q, want %q", edit.after, i, s.live[i], want)
	}
	s.must("taking back the mistake", source.Verify(ctx))
}

// modelPlatform is a neighbours.Platform that tells the reference about each edit.
type modelPlatform struct{ s *simulation }

func (p modelPlatform) Live(_ context.Context, name string) (*zone.Zone, error) {
	return got(seal.ReadUnverified(p.s.served.Sealed, nil))(p.s.t).Zone(p.s.tenants[name].ref.ID), nil
}

func (p modelPlatform) Saved(ctx context.Context, name string) (*zone.Zone, error) {
	for _, in := range got(p.s.store.ReadConfiguration(ctx))(p.s.t) {
		if in.Zone.Name.String() == name {
			return in.Zone, nil
		}
	}
	return nil, fmt.Errorf("%s is not saved", name)
}

func (p modelPlatform) Send(ctx context.Context, e neighbours.Edit) error {
	s, op := p.s, e.Operation
	i, by := item{e.Zone, op.Name}, s.tenants[e.Zone].pipeline
	s.logf("a neighbour adds %q to %s, draft %t", e.Member, i, e.Draft)
	if e.Draft {
		by, s.drafts[e.Member] = s.tenants[e.Zone].person, true
	} else {
		members := append(strings.Fields(s.live[i]), e.Member)
		slices.Sort(members)
		s.intent = request{writes: content{i: strings.Join(members, " ")}, saves: true}
	}
	text := change.OpText{Action: change.Action(op.Op), Kind: op.Kind, Name: op.Name, Type: op.Type, Contents: op.Contents, Value: op.Value}
	_, err := s.plane.Publish().Changes.Submit(ctx, by, e.Zone, publish.ChangeSet{Ops: []change.OpText{text}, SaveOnly: e.Draft})
	s.drain()
	s.begin()
	return err
}

func (p modelPlatform) Update(_ context.Context, e neighbours.Edit) error {
	s, i := p.s, item{e.Zone, e.Operation.Name}
	s.logf("a neighbour updates %s to %q", i, e.Member)
	s.updated[i] = append(s.updated[i], e.Member)
	s.sendUpdate(i, e.Member)
	s.drain()
	s.begin()
	return nil
}

func (p modelPlatform) Answer(_ context.Context, zoneName, name string) (string, error) {
	return p.s.answers()[item{zoneName, name}], nil
}
