package api_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// lostArtefact returns a version without zones that follows the live one.
func (p *plane) lostArtefact(key seal.SigningKey, edit func(*seal.Activation)) seal.Artefact {
	platform, err := p.store.Platform(p.t.Context())
	p.must(err)
	snap, _, err := snapshot.Build(snapshot.Input{}, snapshot.Meta{Version: 7})
	p.must(err)
	sealed, err := seal.Seal(key, snap)
	p.must(err)
	act := seal.Activation{Platform: platform.ID, Epoch: 1, Generation: 7, Kind: seal.KindApply, IssuedAt: time.Now().UTC()}.Of(sealed)
	edit(&act)
	signed, err := seal.Activate(key, sealed, act)
	p.must(err)
	return seal.Artefact{Sealed: sealed, Activation: signed}
}

func TestOnlyAVerifiedVersionIsAdopted(t *testing.T) {
	t.Parallel()
	p, ctx := newPlane(t, onBothDatabases(t)), t.Context()
	p.publish("first")
	node, operator := p.nodeClient("node"), p.client("operator")
	lost := p.lostArtefact(p.key, func(*seal.Activation) {})
	_ = node.Ack(ctx, nodeproto.Ack{
		Version: 7, Epoch: 1, Generation: 7, ContentHash: lost.ContentHash, Activation: lost.Activation, Boot: string(bytes.Repeat([]byte("a"), 32)),
	})
	_, err := operator.Recover(ctx, client.RecoverRequest{BumpEpoch: true})
	p.must(err)

	otherKey, err := seal.GenerateSigningKey()
	p.must(err)
	altered := lost
	altered.Payload = slices.Clone(lost.Payload)
	altered.Payload[20]++
	for name, a := range map[string]seal.Artefact{
		"altered":          altered,
		"another key":      p.lostArtefact(otherKey, func(*seal.Activation) {}),
		"another platform": p.lostArtefact(p.key, func(a *seal.Activation) { a.Platform = "0198c5a0-0000-7000-8000-000000000001" }),
		"a trial": p.lostArtefact(p.key, func(a *seal.Activation) {
			a.Kind, a.Rollout = seal.KindProvisional, "0198c5a0-0000-7000-8000-000000000001"
		}),
	} {
		_ = node.SendBack(ctx, a)
		if _, err := operator.Recover(ctx, client.RecoverRequest{Adopt: true}); codeOf(err) != "served_unknown" {
			t.Errorf("adopting after an offer of %s: %v", name, err)
		}
	}
	// An older node never sends its version back.
	if _, err := operator.Apply(ctx, client.ApplyRequest{}); codeOf(err) != "disruptive" {
		t.Errorf("applying without knowing what nodes serve: %v", err)
	}

	p.must(node.SendBack(ctx, lost))
	res, err := operator.Recover(ctx, client.RecoverRequest{Adopt: true})
	if p.must(err); res.Epoch != 2 || res.Version != 8 || res.Adopted.Version != 7 {
		t.Errorf("got %+v", res)
	}
	if _, err := operator.Zone(ctx, "example.com"); codeOf(err) != "not_found" {
		t.Errorf("the zone that the lost version deleted: %v", err)
	}
}
