package storetest

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

var clusterClauses = []clause{
	{name: "exactly one concurrent settings update at a revision succeeds", alone: true, run: func(f *fixture) {
		c, err := f.store.ClusterSettings(f.ctx)
		f.ok(err)
		f.same("at first", c, rollout.ClusterSettings{
			Rollout: rollout.RolloutDirect, Deadline: barrier.DefaultDeadline, Soak: barrier.DefaultSoak, Margin: rollout.DefaultMargin, Revision: c.Revision,
		})
		before := len(f.auditOf(f.ws))
		next := rollout.ClusterSettings{
			Rollout: rollout.RolloutCoordinated, ConfirmWindow: time.Minute, Deadline: 1500 * time.Millisecond, Soak: time.Millisecond, Margin: 1, Revision: c.Revision,
		}
		f.winners(atOnce(8, func(int) error {
			_, err := f.store.PutClusterSettings(f.ctx, next, f.entry("cluster.settings"))
			return err
		}), model.ErrConflict)
		if c, err = f.store.ClusterSettings(f.ctx); err != nil || c.Revision <= next.Revision {
			f.Fatalf("after: %+v, %v", c, err)
		}
		next.Revision = c.Revision
		f.same("settings", c, next)
		f.same("audit entries", len(f.auditOf(f.ws))-before, 1)
	}},
	{name: "cohort operations fail without a cohort", alone: true, run: func(f *fixture) {
		if _, err := f.store.SetCohort(f.ctx, id(), true, f.entry("cohort.change")); err == nil {
			f.Error("a node joined")
		}
		if err := f.store.AdoptLive(f.ctx); err == nil {
			f.Error("AdoptLive succeeded")
		}
		n := model.Node{ID: id(), Name: "n", CreatedAt: f.now(), Cohort: true}
		if err := f.store.CreateNode(f.ctx, n, model.Token{ID: id(), CreatedAt: f.now()}, f.entry("node.create")); err == nil {
			f.Error("a cohort member was created")
		}
		if nodes, err := f.store.ListNodes(f.ctx); err != nil || len(nodes) != 0 {
			f.Errorf("nodes: %v, %v", nodes, err)
		}
	}},
}

// Decide is the callback that a store invokes for each rollout transition.
type Decide = func(context.Context, rollout.DecisionFacts) (rollout.Decision, error)

// RunJoined runs the publishing and rollout tests against a store that is joined to a cohort. open
// must return an empty store and its cohort, configured to call decide on each rollout transition.
func RunJoined(t *testing.T, open func(t *testing.T, decide Decide) (*store.DB, model.Cohort)) {
	plain := func(t *testing.T) *store.DB {
		s, _ := open(t, func(context.Context, rollout.DecisionFacts) (rollout.Decision, error) {
			return rollout.Decision{}, errors.New("there is no rollout")
		})
		return s
	}
	runGroups(t, plain, []group{
		{"Publish", publishClauses},
		{"Reseal", resealClauses},
		{"Recovery", recoveryClauses},
		{"History", historyClauses},
		{"Nodes", nodeClauses},
		{"Cluster", clusterClauses[:1]},
	})
	for _, c := range joinedClauses {
		t.Run("Rollouts/"+c.name, func(t *testing.T) {
			j := &joint{token: 1}
			s, cohort := open(t, func(_ context.Context, f rollout.DecisionFacts) (rollout.Decision, error) { return j.decide(f) })
			j.fixture, j.cohort = newFixture(t, s), cohort
			for range 2 {
				j.apply()
			}
			j.member("one")
			c.run(j)
		})
	}
}

// joint is a fixture with a one-node cohort and two published versions.
type joint struct {
	*fixture
	cohort model.Cohort
	token  barrier.Token
	nodes  []barrier.MemberID

	mu   sync.Mutex
	says func(rollout.DecisionFacts) (rollout.Decision, error) // if nil, decide only writes an audit entry
	seen []rollout.DecisionFacts
}

func (j *joint) decide(f rollout.DecisionFacts) (rollout.Decision, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.seen = append(j.seen, f)
	if j.says != nil {
		return j.says(f)
	}
	return rollout.Decision{Rollout: f.Row.ID, Audit: []model.AuditEntry{j.entry("rollout." + string(f.After.Rollout.State))}}, nil
}

// member creates a node and joins it to the cohort.
func (j *joint) member(name string) barrier.MemberID {
	j.Helper()
	n := model.Node{ID: id(), Name: name, CreatedAt: j.now(), Cohort: true}
	j.ok(j.store.CreateNode(j.ctx, n, model.Token{ID: id(), Hash: [32]byte([]byte(n.ID)), CreatedAt: j.now()}, j.entry("node.create")))
	m := barrier.MemberID(n.ID)
	_, err := j.cohort.Join(j.ctx, m, barrier.BootID(m), 0)
	j.ok(err)
	j.nodes = append(j.nodes, m)
	return m
}

func (j *joint) row() barrier.Row {
	j.Helper()
	row, err := j.cohort.Current(j.ctx)
	j.ok(err)
	return row
}

// candidate returns a proposal for a new version. A zero window means no trial.
func (j *joint) candidate(window time.Duration) rollout.NewRollout {
	j.Helper()
	version, err := j.store.NextVersion(j.ctx)
	j.ok(err)
	p, row := j.platform(), j.row()
	pub := j.publication(p, version)
	n := rollout.NewRollout{
		Row: model.RolloutRow{
			ID: barrier.NewRolloutID(), Epoch: p.Epoch, Kind: seal.KindApply, Version: version, ContentHash: pub.Insert.Row.ContentHash,
			Message: "next", By: "ada@example.net", Margin: 5, CreatedAt: j.now(),
		},
		SeenGeneration: p.Generation, Insert: pub.Insert,
		Proposal: barrier.Proposal{
			Proposer: "ada@example.net", Digest: barrier.Digest(nodeproto.CandidateDigest(pub.Insert.Row.ContentHash)), Version: version,
			RosterRevision: row.Roster.Revision, Seen: row.Generation, After: p.Generation, Window: window,
		},
	}
	n.Proposal.ID = n.Row.ID
	n.Complete = func(ro barrier.Rollout) (model.AuditEntry, *model.Replay, error) {
		return j.entry("rollout.propose"), &model.Replay{UserID: "u", Key: string(ro.ID), Answer: []byte(`{}`), At: j.now()}, nil
	}
	return n
}

func (j *joint) propose(window time.Duration) barrier.Rollout {
	j.Helper()
	ro, err := j.store.ProposeRollout(j.ctx, j.candidate(window))
	j.ok(err)
	j.ok(j.cohort.Claim(j.ctx, j.token))
	for _, m := range j.nodes {
		j.ok(j.cohort.Ack(j.ctx, ro.Ref, m, barrier.BootID(m), ""))
	}
	return ro
}

// joinedState captures the store and cohort state for before-and-after comparisons.
type joinedState struct {
	Published published
	Head      barrier.Head
	Roster    barrier.Roster
	Nodes     int
}

func (j *joint) state() joinedState {
	j.Helper()
	row := j.row()
	nodes, err := j.store.ListNodes(j.ctx)
	j.ok(err)
	return joinedState{j.published(), row.Head, row.Roster, len(nodes)}
}

// nothing asserts that deed fails and changes neither the store nor the cohort.
func (j *joint) nothing(what string, want error, deed func() error) {
	j.Helper()
	before := j.state()
	if err := deed(); err == nil || want != nil && !errors.Is(err, want) {
		j.Fatalf("%s: %v, want %v", what, err, want)
	}
	j.same("after "+what, j.state(), before)
}

func (j *joint) publishes(f rollout.DecisionFacts, kind seal.ActivationKind) (rollout.Decision, error) {
	pub := j.activation(f.Platform, f.Row.Version, kind)
	pub.Activation.Generation = f.After.Rollout.Generation
	return rollout.Decision{Rollout: f.Row.ID, Publish: &pub}, nil
}

var errSaidNo = errors.New("injected failure")

var joinedClauses = []struct {
	name string
	run  func(*joint)
}{
	{"publishing atomically updates the cohort's committed pointer", func(j *joint) {
		for range 2 {
			pub := j.apply()
			j.same("committed", j.row().Committed, barrier.Pointer{
				Generation: pub.Activation.Generation, Version: pub.Activation.Version, Digest: barrier.Digest(nodeproto.CandidateDigest(pub.Activation.ContentHash)),
			})
		}
		late := j.publication(j.platform(), 9)
		late.SeenGeneration--
		j.nothing("a stale publication", model.ErrConflict, func() error { return j.store.Publish(j.ctx, late) })
	}},
	{"a proposal is stored atomically", func(j *joint) {
		stale := j.candidate(0)
		stale.SeenGeneration--
		j.nothing("a proposal after another publication", model.ErrConflict, func() error { _, err := j.store.ProposeRollout(j.ctx, stale); return err })
		roster := j.candidate(0)
		roster.Proposal.RosterRevision++
		j.nothing("a proposal to another roster", model.ErrConflict, func() error { _, err := j.store.ProposeRollout(j.ctx, roster); return err })
		late := j.candidate(0)
		late.Proposal.Seen--
		j.nothing("a proposal after another decision", model.ErrConflict, func() error { _, err := j.store.ProposeRollout(j.ctx, late); return err })
		failing := j.candidate(0)
		failing.Complete = func(barrier.Rollout) (model.AuditEntry, *model.Replay, error) {
			return model.AuditEntry{}, nil, errSaidNo
		}
		j.nothing("a proposal whose Complete callback fails", errSaidNo, func() error { _, err := j.store.ProposeRollout(j.ctx, failing); return err })

		n := j.candidate(0)
		before, err := j.store.Revisions(j.ctx)
		j.ok(err)
		ro, err := j.store.ProposeRollout(j.ctx, n)
		j.ok(err)
		j.same("the cohort's rollout", j.row().Rollout, &ro)
		rows, err := j.store.RolloutRows(j.ctx, []barrier.RolloutID{ro.ID, barrier.NewRolloutID()})
		j.ok(err)
		n.Row.Generation = ro.Generation
		j.same("row", rows, []model.RolloutRow{n.Row})
		row, err := j.store.SnapshotByVersion(j.ctx, n.Row.Version)
		j.ok(err)
		if len(row.Generations) != 0 || !row.ActivatedAt.IsZero() {
			j.Errorf("the candidate is live: %+v", row)
		}
		if _, err := j.store.Replay(j.ctx, "u", string(ro.ID), j.now()); err != nil {
			j.Error(err)
		}
		after, err := j.store.Revisions(j.ctx)
		j.ok(err)
		if after.Rollouts <= before.Rollouts {
			j.Errorf("revisions stay at %+v", after)
		}
		var open *model.RolloutOpenError
		pub := j.publication(j.platform(), 99)
		pub.Activation.Generation = ro.Generation + 1
		j.nothing("a publication during a rollout", model.ErrRolloutOpen, func() error {
			err := j.store.Publish(j.ctx, pub)
			if !errors.As(err, &open) || open.Rollout.ID != ro.ID {
				j.Errorf("the error refers to %+v", open)
			}
			return err
		})
		j.nothing("a recovery during a rollout", model.ErrRolloutOpen, func() error {
			return j.store.BumpEpoch(j.ctx, model.EpochBump{SeenEpoch: 1, Epoch: 2, Audit: j.entry("config.recover")})
		})
		another := j.candidate(0)
		j.nothing("a proposal during a rollout", model.ErrRolloutOpen, func() error { _, err := j.store.ProposeRollout(j.ctx, another); return err })
	}},
	{"exactly one concurrent proposal or publication succeeds", func(j *joint) {
		rollouts := []rollout.NewRollout{j.candidate(0), j.candidate(0), j.candidate(0)}
		var pubs []model.Publication
		for range 3 {
			version, err := j.store.NextVersion(j.ctx)
			j.ok(err)
			pubs = append(pubs, j.publication(j.platform(), version))
		}
		won := 0
		for i, err := range atOnce(6, func(i int) error {
			if i < 3 {
				_, err := j.store.ProposeRollout(j.ctx, rollouts[i])
				return err
			}
			return j.store.Publish(j.ctx, pubs[i-3])
		}) {
			switch {
			case err == nil:
				won++
			case !errors.Is(err, model.ErrConflict) && !errors.Is(err, model.ErrRolloutOpen):
				j.Errorf("%d: %v", i, err)
			}
		}
		j.same("winners", won, 1)
	}},
	{"a decision receives its inputs and updates store and cohort atomically", func(j *joint) {
		ro := j.propose(0)
		j.says = func(rollout.DecisionFacts) (rollout.Decision, error) { return rollout.Decision{}, errSaidNo }
		j.nothing("a refused commit", errSaidNo, func() error { return j.cohort.Commit(j.ctx, ro.Ref, j.token) })
		j.says = func(f rollout.DecisionFacts) (rollout.Decision, error) {
			d, err := j.publishes(f, seal.KindApply)
			d.Publish.SeenGeneration++
			d.Publish.Activation.Generation += 2
			return d, err
		}
		j.nothing("a publication with the wrong generation", model.ErrConflict, func() error { return j.cohort.Commit(j.ctx, ro.Ref, j.token) })
		j.says = func(f rollout.DecisionFacts) (rollout.Decision, error) { return j.publishes(f, seal.KindApply) }
		j.ok(j.cohort.Commit(j.ctx, ro.Ref, j.token))
		f := j.seen[len(j.seen)-1]
		if f.Live == nil || f.Live.Version != 2 || f.Candidate.Version != ro.Version || f.Candidate.Bytes == 0 || f.Candidate.PayloadBLAKE3 == "" ||
			f.Row.ID != ro.ID || f.Row.Message != "next" || f.Platform.Generation != 2 || f.Before.Rollout.State != barrier.Staging || f.After.Rollout.State != barrier.Committed {
			j.Errorf("the facts: %+v", f)
		}
		live, err := j.store.Live(j.ctx)
		j.ok(err)
		j.same("live", live.Generations, []uint64{ro.Generation})
		j.same("committed", j.row().Committed, ro.Pointer())
	}},
	{"a trial's activation is stored once and found by Activated", func(j *joint) {
		ro := j.propose(time.Hour)
		j.says = func(f rollout.DecisionFacts) (rollout.Decision, error) {
			return rollout.Decision{Rollout: f.Row.ID, Provisional: "signed", Audit: []model.AuditEntry{j.entry("rollout.commit")}}, nil
		}
		_, _, err := j.store.Activated(j.ctx, 1, ro.Generation)
		j.fails(err, model.ErrNotFound)
		j.ok(j.cohort.Commit(j.ctx, ro.Ref, j.token))
		version, _, err := j.store.Activated(j.ctx, 1, ro.Generation)
		j.ok(err)
		j.same("version", version, ro.Version)
		rows, err := j.store.RolloutRows(j.ctx, []barrier.RolloutID{ro.ID})
		j.ok(err)
		j.same("provisional", rows[0].Provisional, seal.SignedActivation("signed"))
		j.same("live", j.platform().Generation, uint64(2))
		j.nothing("a second provisional activation", nil, func() error { return j.cohort.Revert(j.ctx, ro.Ref, barrier.ByOperator("ada"), "no") })
	}},
	{"creating and deleting nodes updates the roster", func(j *joint) {
		one := j.nodes[0]
		two := j.member("two")
		want := []barrier.MemberID{one, two}
		slices.Sort(want)
		j.same("roster", j.row().Roster.Members, want)
		before := j.row().Roster.Revision
		changed, err := j.store.SetCohort(j.ctx, string(two), true, j.entry("cohort.change"))
		j.ok(err)
		j.same("changed", changed, false)
		j.same("revision", j.row().Roster.Revision, before)
		j.nothing("an unknown node", model.ErrNotFound, func() error {
			_, err := j.store.SetCohort(j.ctx, id(), true, j.entry("cohort.change"))
			return err
		})
		j.nothing("a name that is taken", model.ErrExists, func() error {
			return j.store.CreateNode(j.ctx, model.Node{ID: id(), Name: "two", CreatedAt: j.now(), Cohort: true},
				model.Token{ID: id(), CreatedAt: j.now()}, j.entry("node.create"))
		})
		j.ok(j.store.DeleteNode(j.ctx, string(two), j.entry("node.delete")))
		j.nodes = j.nodes[:1]
		j.same("roster", j.row().Roster.Members, []barrier.MemberID{one})

		ro := j.propose(time.Hour)
		j.says = func(f rollout.DecisionFacts) (rollout.Decision, error) {
			return rollout.Decision{Rollout: f.Row.ID, Provisional: "signed"}, nil
		}
		j.ok(j.cohort.Commit(j.ctx, ro.Ref, j.token))
		// A store may refuse a new member during a trial, or keep it for the next rollout.
		err = j.store.CreateNode(j.ctx, model.Node{ID: id(), Name: "late", CreatedAt: j.now(), Cohort: true},
			model.Token{ID: id(), CreatedAt: j.now()}, j.entry("node.create"))
		if !errors.Is(err, model.ErrRolloutOpen) {
			j.ok(err)
		}
		j.same("roster during a trial", j.row().Roster.Members, []barrier.MemberID{one})
		j.says = nil
		j.ok(j.cohort.Revert(j.ctx, ro.Ref, barrier.ByOperator("ada"), "no"))
		changed, err = j.store.SetCohort(j.ctx, string(one), false, j.entry("cohort.change"))
		j.ok(err)
		j.same("changed", changed, true)
		j.same("roster", len(j.row().Roster.Members), 0)
	}},
}
