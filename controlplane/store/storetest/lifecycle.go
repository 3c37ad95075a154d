package storetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
)

// resealed returns a rollback publication that replaces the version's seal.
func (f *fixture) resealed(version uint64, hash string) model.Publication {
	pub := f.activation(f.platform(), version, seal.KindRollback)
	pub.Reseal = &seal.Sealed{
		Payload: []byte("\x28\xb5\x2f\xfd another payload"), PayloadBLAKE3: strings.Repeat("c", 64), Version: version,
		ContentHash: hash, Signature: strings.Repeat("6", 128), KeyID: "0123456789abcdef",
	}
	return pub
}

var resealClauses = []clause{
	{name: "resealing changes only the seal", alone: true, run: func(f *fixture) {
		first := f.apply()
		f.apply()
		pub := f.resealed(1, first.Insert.Row.ContentHash)
		f.ok(f.store.Publish(f.ctx, pub))
		want := first.Insert.Row
		want.KeyID, want.Bytes = pub.Reseal.KeyID, int64(len(pub.Reseal.Payload))
		want.ActivatedAt, want.Generations, want.Epoch, want.Activation, want.Kind = pub.At, []uint64{1, 3}, 1, pub.Signed, seal.KindRollback
		live, err := f.store.Live(f.ctx)
		f.ok(err)
		f.same("live", live, want)
		sealed, err := f.store.Sealed(f.ctx, 1)
		f.ok(err)
		f.same("sealed", sealed, *pub.Reseal)
	}},
	{name: "a mismatched or conflicting reseal leaves the old seal in place", alone: true, run: func(f *fixture) {
		first := f.apply()
		stale := f.resealed(1, first.Insert.Row.ContentHash)
		second := f.apply()
		f.publishFails(model.ErrNotFound, f.resealed(1, second.Insert.Row.ContentHash))
		other := f.resealed(1, first.Insert.Row.ContentHash)
		other.Activation.Version = 2
		f.publishFails(nil, other)
		f.publishFails(model.ErrConflict, stale)
		sealed, err := f.store.Sealed(f.ctx, 1)
		f.ok(err)
		f.same("sealed", sealed, first.Insert.Sealed)
	}},
	{name: "every audit entry of a publication is written, or none", alone: true, run: func(f *fixture) {
		pub := f.publication(f.platform(), 1)
		pub.Also = []model.AuditEntry{f.entry("config.key_switch")}
		f.ok(f.store.Publish(f.ctx, pub))
		if got := f.auditOf(f.ws); got[0].ID != pub.Also[0].ID && got[1].ID != pub.Also[0].ID {
			f.Errorf("the log holds %+v", got)
		}
		again := f.publication(f.platform(), 2)
		again.Also = pub.Also // duplicate audit ID
		f.publishFails(nil, again)
	}},
}

func (f *fixture) aheadNode(epoch, generation, version uint64) model.AheadNode {
	return model.AheadNode{
		Node: "fra1", Epoch: epoch, Generation: generation, Version: version,
		Activation: seal.SignedActivation(fmt.Sprintf("proof %d %d", epoch, generation)), SeenAt: f.now(),
	}
}

// ahead calls RecordAhead and asserts that it stores n and an audit entry only if want is true.
func (f *fixture) ahead(n model.AheadNode, want bool) {
	f.Helper()
	before := len(f.auditOf(f.ws))
	recorded, err := f.store.RecordAhead(f.ctx, n, f.entry("config.signing_stopped"))
	f.ok(err)
	f.same("recorded", recorded, want)
	written := 0
	if want {
		written = 1
	}
	f.same("audit entries", len(f.auditOf(f.ws))-before, written)
}

var recoveryClauses = []clause{
	{name: "the newest proof that a node is ahead is stored and blocks publishing", alone: true, run: func(f *fixture) {
		f.apply()
		pub := f.publication(f.platform(), 900)
		f.ahead(f.aheadNode(1, 1, 1), false) // equal to the live activation
		if f.platform().Ahead != nil {
			f.Fatal("the live activation was recorded as ahead")
		}
		f.ahead(f.aheadNode(1, 7, 6), true)
		f.ahead(f.aheadNode(1, 7, 6), false)
		f.ahead(f.aheadNode(1, 6, 9), false)
		newest := f.aheadNode(2, 3, 8)
		f.ahead(newest, true)
		f.same("ahead", f.platform().Ahead, &newest)
		f.publishFails(model.ErrNodeAhead, pub)
	}},
	{name: "raising the epoch unblocks publishing and skips proven versions", alone: true, run: func(f *fixture) {
		f.apply()
		f.ahead(f.aheadNode(1, 7, 600), true)
		bump := model.EpochBump{SeenEpoch: 1, Epoch: 2, Version: 600, Audit: f.entry("config.recover")}
		f.ok(f.store.BumpEpoch(f.ctx, bump))
		p := f.platform()
		f.same("platform", p, model.Platform{ID: p.ID, Epoch: 2, Generation: 1})
		if entries := f.auditOf(f.ws); entries[0].ID != bump.Audit.ID {
			f.Errorf("the newest audit entry is %+v", entries[0])
		}
		if pub := f.apply(); pub.Activation.Version != 601 || pub.Activation.Epoch != 2 {
			f.Errorf("published %+v", pub.Activation)
		}
		f.ahead(f.aheadNode(1, 9000, 9000), false) // from the previous epoch
	}},
	{name: "raising the epoch never lowers the version sequence", alone: true, run: func(f *fixture) {
		for range 5 {
			f.apply()
		}
		f.ok(f.store.BumpEpoch(f.ctx, model.EpochBump{SeenEpoch: 1, Epoch: 2, Version: 3, Audit: f.entry("config.recover")}))
		f.same("version", f.apply().Activation.Version, uint64(6))
		f.ok(f.store.BumpEpoch(f.ctx, model.EpochBump{SeenEpoch: 2, Epoch: 3, Version: 6, Audit: f.entry("config.recover")}))
		f.same("version", f.apply().Activation.Version, uint64(7))
	}},
	{name: "BumpEpoch rejects a stale or non-increasing epoch", alone: true, run: func(f *fixture) {
		f.ahead(f.aheadNode(3, 1, 1), true)
		f.fails(f.store.BumpEpoch(f.ctx, model.EpochBump{SeenEpoch: 2, Epoch: 3, Audit: f.entry("config.recover")}), model.ErrConflict)
		if err := f.store.BumpEpoch(f.ctx, model.EpochBump{SeenEpoch: 1, Epoch: 1, Audit: f.entry("config.recover")}); err == nil {
			f.Error("BumpEpoch accepted an unchanged epoch")
		}
		// An epoch below the proven one does not unblock publishing.
		f.ok(f.store.BumpEpoch(f.ctx, model.EpochBump{SeenEpoch: 1, Epoch: 2, Audit: f.entry("config.recover")}))
		if p := f.platform(); p.Epoch != 2 || p.Ahead == nil {
			f.Errorf("platform %+v", p)
		}
	}},
	{name: "exactly one concurrent recovery succeeds", alone: true, run: func(f *fixture) {
		errs := atOnce(6, func(int) error {
			return f.store.BumpEpoch(f.ctx, model.EpochBump{SeenEpoch: 1, Epoch: 2, Audit: f.entry("config.recover")})
		})
		f.winners(errs, model.ErrConflict)
		f.same("epoch", f.platform().Epoch, uint64(2))
	}},
}

func (f *fixture) replay(key string) model.Replay {
	return model.Replay{UserID: f.ws, Key: key, Request: [32]byte{1, 31: 2}, Answer: []byte(`{"Version":1}`), At: f.now()}
}

var replayClauses = []clause{
	{name: "a result is replayed only to its user and only until it expires", run: func(f *fixture) {
		r := f.replay("k1")
		f.ok(f.store.PutReplay(f.ctx, r))
		got, err := f.store.Replay(f.ctx, f.ws, "k1", r.At.Add(model.ReplayAge-time.Second))
		f.ok(err)
		f.same("replay", got, r)
		for _, ask := range []struct {
			user, key string
			at        time.Time
		}{{f.ws, "k1", r.At.Add(model.ReplayAge)}, {f.other, "k1", r.At}, {f.ws, "K1", r.At}} {
			_, err = f.store.Replay(f.ctx, ask.user, ask.key, ask.at)
			f.fails(err, model.ErrNotFound)
		}
	}},
	{name: "a duplicate key returns ErrExists until it expires", run: func(f *fixture) {
		r := f.replay("k2")
		f.ok(f.store.PutReplay(f.ctx, r))
		again := r
		again.Request[0], again.At = 9, r.At.Add(model.ReplayAge-time.Second)
		f.fails(f.store.PutReplay(f.ctx, again), model.ErrExists)
		again.At = r.At.Add(model.ReplayAge)
		f.ok(f.store.PutReplay(f.ctx, again))
		got, err := f.store.Replay(f.ctx, f.ws, "k2", again.At)
		f.ok(err)
		f.same("replay", got, again)
	}},
	{name: "a result is stored atomically with its publication", alone: true, run: func(f *fixture) {
		pub := f.publication(f.platform(), 1)
		r := f.replay("k3")
		pub.Replay = &r
		f.ok(f.store.Publish(f.ctx, pub))
		_, err := f.store.Replay(f.ctx, f.ws, "k3", r.At)
		f.ok(err)
		again := f.publication(f.platform(), 2)
		again.Replay = &r
		f.publishFails(model.ErrExists, again)
		lost := f.replay("k4")
		stale := pub
		stale.Replay = &lost
		f.publishFails(model.ErrConflict, stale)
		_, err = f.store.Replay(f.ctx, f.ws, "k4", lost.At)
		f.fails(err, model.ErrNotFound)
	}},
	{name: "exactly one concurrent write of a key succeeds", run: func(f *fixture) {
		at := f.now()
		errs := atOnce(6, func(i int) error {
			r := f.replay("k5")
			r.Request[1], r.At = byte(i), at
			return f.store.PutReplay(f.ctx, r)
		})
		winner := f.winners(errs, model.ErrExists)
		got, err := f.store.Replay(f.ctx, f.ws, "k5", at)
		f.ok(err)
		f.same("kept", got.Request[1], byte(winner))
	}},
}

// hinted waits for a change notification.
func (f *fixture) hinted(what string, c <-chan struct{}) {
	f.Helper()
	select {
	case <-c:
	case <-time.After(30 * time.Second):
		f.Fatalf("no notification for %s", what)
	}
}

var changeClauses = []clause{
	{name: "every listener is notified of changes until its context ends", alone: true, run: func(f *fixture) {
		ctx, cancel := context.WithCancel(f.ctx)
		one, two := f.store.Changes(ctx), f.store.Changes(f.ctx)
		for _, deed := range []struct {
			name string
			do   func()
		}{
			{"a publication", func() { f.apply() }},
			{"a user", func() {
				f.ok(f.store.CreateUser(f.ctx, model.User{ID: id(), Email: id() + "@example.net", CreatedAt: f.now()}, f.entry("user.create")))
			}},
			{"a node that is ahead", func() { f.ahead(f.aheadNode(1, 900, 900), true) }},
			{"a recovery", func() {
				f.ok(f.store.BumpEpoch(f.ctx, model.EpochBump{SeenEpoch: 1, Epoch: 2, Audit: f.entry("config.recover")}))
			}},
		} {
			deed.do()
			f.hinted(deed.name, one)
			f.hinted(deed.name, two)
		}
		cancel()
		for range one {
		}
		f.apply()
		f.hinted("a publication after another listener left", two)
	}},
}

var textClauses = []clause{
	{name: "NUL and invalid UTF-8 are rejected and nothing is written", run: func(f *fixture) {
		z := f.zone("text-" + id() + ".example")
		for name, bad := range map[string]string{"NUL": "ab\x00cd", "not UTF-8": "ab\xff\xfecd", "half a character": "ab\xc3"} {
			for what, deed := range map[string]func() error{
				"workspace": func() error {
					return f.store.CreateWorkspace(f.ctx, model.Workspace{ID: id(), Name: bad, Plan: "standard", CreatedAt: f.now()}, f.entry("w"))
				},
				"email": func() error {
					return f.store.CreateUser(f.ctx, model.User{ID: id(), Email: bad, CreatedAt: f.now()}, f.entry("u"))
				},
				"record": func() error {
					return f.store.ChangeRecords(f.ctx, f.ws, z.ID, model.RecordChange{Insert: []model.RecordRow{record("text.example", bad)}}, 0, f.entry("r"))
				},
				"object": func() error {
					_, err := f.store.PutObject(f.ctx, f.ws, z.ID, model.ObjectRow{Kind: model.KindList, Name: bad, Body: []byte("{}")}, 0, f.entry("o"))
					return err
				},
				"audit":  func() error { a := f.entry("a"); a.Detail = bad; return f.store.Append(f.ctx, a) },
				"lookup": func() error { _, err := f.store.WorkspaceByName(f.ctx, bad); return err },
				"page":   func() error { _, err := f.store.ListUsers(f.ctx, model.Page{After: bad, Limit: 1}); return err },
			} {
				before := f.state(z)
				var ps *model.ProblemsError
				if err := deed(); !errors.As(err, &ps) || ps.Problems[0].Code != "text_invalid" {
					f.Errorf("%s with %s: %v", what, name, err)
				}
				f.same("the zone", f.state(z), before)
			}
		}
	}},
	{name: "other text is stored unchanged", run: func(f *fixture) {
		a := f.entry("text")
		a.Detail = "line\r\n\ttab \x1b[31m \u2028 \U0001F600 \ufffd ' \" \\ $1 ?"
		f.ok(f.store.Append(f.ctx, a))
		f.same("detail", f.auditOf(f.ws)[0].Detail, a.Detail)
	}},
}

var tellClauses = []clause{
	{name: "Tell receives the old values of deleted and updated records", run: func(f *fixture) {
		z := f.zone("tell.example")
		one, two := record("one.tell.example", "1"), record("two.tell.example", "2")
		two.TTL = 77
		f.insert(z, one, two)
		next := two
		next.Content = "3"
		var was []model.RecordRow
		f.ok(f.store.ChangeRecords(f.ctx, f.ws, z.ID, model.RecordChange{
			Delete: []string{one.ID}, Update: []model.RecordRow{next},
			Tell: func(a *model.AuditEntry, w []model.RecordRow) {
				was = w
				a.Target, a.Detail = "told", w[0].Content
			},
		}, 0, f.entry("record.delete")))
		f.same("old records", was, []model.RecordRow{one, two})
		a := f.auditOf(f.ws)[0]
		f.same("entry", a.Target+" "+a.Detail, "told 1")
		// Tell must not be called for a rejected change.
		f.unchanged(z, model.ErrNotFound, func() error {
			return f.store.ChangeRecords(f.ctx, f.ws, z.ID, model.RecordChange{Delete: []string{next.ID, id()}, Tell: func(*model.AuditEntry, []model.RecordRow) {
				f.Error("Tell was called for a rejected change")
			}}, 0, f.entry("record.delete"))
		})
	}},
}

var nodeKeyClauses = []clause{
	{name: "trusted keys are stored and each change is audited once", run: func(f *fixture) {
		n, _ := f.node("keys-" + id())
		keys := func(ids ...seal.KeyID) model.NodeReport {
			return model.NodeReport{NodeID: n.ID, SeenAt: f.now(), TrustedKeys: ids, KeysAudit: f.entry("node.keys_change")}
		}
		report := func(r model.NodeReport, want model.NodeReport, logged bool) {
			f.Helper()
			f.ok(f.store.RecordNodes(f.ctx, []model.NodeReport{r}, nil))
			got := f.nodeNamed(n.Name)
			f.same("keys", got.TrustedKeys, want.TrustedKeys)
			f.same("since", got.KeysAt, want.SeenAt)
			f.same("logged", f.auditOf(f.ws)[0].ID == r.KeysAudit.ID, logged)
		}
		if got := f.nodeNamed(n.Name); got.TrustedKeys != nil || !got.KeysAt.IsZero() || !got.FreshAt.IsZero() {
			f.Errorf("a new node has %+v", got)
		}
		const a, b = seal.KeyID("00000000000000aa"), seal.KeyID("00000000000000bb")
		first := keys(a)
		report(first, first, false) // the first report is not audited
		same := keys(a)
		report(same, same, false)
		late := keys(b)
		both := keys(a, b)
		report(both, both, true)
		report(late, both, false) // an older report written late
		f.ok(f.store.RecordNodes(f.ctx, []model.NodeReport{{NodeID: n.ID, SeenAt: f.now(), FreshAt: both.SeenAt}}, nil))
		got := f.nodeNamed(n.Name)
		f.same("keys", got.TrustedKeys, both.TrustedKeys)
		f.same("fresh", got.FreshAt, both.SeenAt)
	}},
}

// nodeNamed reads one node.
func (f *fixture) nodeNamed(name string) model.Node {
	f.Helper()
	for _, n := range f.nodes() {
		if n.Name == name {
			return n
		}
	}
	f.Fatalf("no node %q", name)
	return model.Node{}
}
