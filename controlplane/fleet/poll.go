package fleet

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// PollAnswer extends nodeproto.Answer with the live generation, which 204 responses also report.
type PollAnswer struct {
	nodeproto.Answer
	Generation uint64
}

// Delivery serves configuration to nodes and records their acknowledgements.
type Delivery struct {
	store    Store
	clock    *model.Clock
	log      *slog.Logger
	count    *model.Counters
	audit    *access.AuditLog
	keys     *live.Keys
	state    *live.State
	waiters  *live.Waiters
	reports  *Reports
	purgeLog *PurgeLog

	stoppedOnTrial func(context.Context, barrier.RolloutID, barrier.MemberID) error
}

// Poll handles a node's configuration poll from memory. Answer.Artefact is nil if the node is up to
// date (HTTP 204). Answer.Version is 0 if nothing is published.
//
// If q.Epoch and q.Generation are both 0, Poll compares versions for equality. Otherwise it orders
// by (epoch, generation) and returns ErrNodeAhead if the node is ahead. If q.ContentHash is set,
// the node is current only if that matches too, and also counts as ahead if the history lacks its version.
// During a recovery, a node that serves nothing gets nodeproto.ErrRecoveryPending.
//
// Poll waits up to q.Wait for a newer activation or, if q.Purged is set, a new purge. It reports no
// change if ctx is done or Plane.Run returns first. If Config.MaxLongPolls polls are already
// waiting, it returns immediately. An artefact that matches q.Rejected is offered only after the wait.
//
// The artefact is shared and must not be modified. Its payload is omitted if it matches q.Held. If
// this process has the payload identified by q.Dictionary and a delta is worthwhile, Answer.Coding
// is set in addition to the payload.
//
// A rollout member that sets q.Trial is offered the trial's provisional activation and is up to
// date once it has it. After confirmation, it is offered the confirmed activation of the same
// generation.
func (s *Delivery) Poll(ctx context.Context, p model.Principal, q nodeproto.Poll) (PollAnswer, error) {
	if err := model.RequireNode(p); err != nil {
		return PollAnswer{}, err
	}
	if err := checkPoll(&q); err != nil {
		return PollAnswer{}, err
	}
	s.count.Polls.Add(1)
	l, err := s.state.Current(ctx)
	if err != nil {
		return PollAnswer{}, err
	}
	t, err := s.trialOf(ctx, &q, l)
	if err != nil {
		return PollAnswer{}, err
	}
	s.reports.saw(&p, &q, s.clock.DatabaseNow())
	place, o := placeOf(l, t, &p, &q)
	if place == nodeAhead && !s.reports.wasAhead(&p, q.Epoch, q.Generation) {
		// Refresh first: another process may have published since the cached state was read.
		if l, t, err = s.state.RefreshBoth(ctx); err != nil {
			return PollAnswer{}, err
		}
		if place, o = placeOf(l, t, &p, &q); place == nodeAhead {
			s.foundAhead(&p, l, q.Epoch, q.Generation, q.Have)
		}
	}
	if place == nodeBehind && q.Have == 0 {
		if err := s.state.CheckFirstConfig(ctx, p, l); err != nil {
			return PollAnswer{}, err
		}
	}
	if place == nodeBehind {
		replaceable, err := s.mayReplace(ctx, &p, l, &q)
		if err != nil {
			return PollAnswer{}, err
		}
		if !replaceable {
			place = nodeAhead
		}
	}
	if place == nodeAhead {
		s.count.Ahead.Add(1)
		return PollAnswer{Answer: nodeproto.Answer{Version: l.Version}, Generation: l.Generation},
			fmt.Errorf("node %s reports epoch %d, generation %d, version %d: %w", p.NodeName, q.Epoch, q.Generation, q.Have, model.ErrNodeAhead)
	}
	if place == nodeCurrent { // other nodes acknowledge what they are offered
		s.state.Restore.Heard(p, q.Have)
	}
	if s.state.HistoryLost(l.EpochNow) && place == nodeCurrent {
		s.count.Ahead.Add(1) // the node agrees with this process, but is ahead of the database
	}
	if q.AckFormat != 0 && q.AckFormat < nodeproto.AckFormat {
		q.Wait = 0
	}
	purges := s.purgeLog.purgesFor(ctx, &q)
	recheck := false
	if nothingNew(place, o, &q) && q.Wait > 0 {
		place, o, purges, recheck = s.wait(ctx, l, t, purges, &p, &q)
	}
	a := PollAnswer{Answer: nodeproto.Answer{Version: o.version, Recheck: recheck}, Generation: o.generation}
	if q.AckFormat != 0 {
		a.AckFormat = nodeproto.AckFormat
	}
	if purges != nil {
		a.Purges = purges.text
	}
	if place == nodeBehind {
		s.count.Answered.Add(1)
		a.Artefact, a.Held = o.artefact.without(q.Held)
		if !a.Held {
			a.Coding = s.coded(o, q.Dictionary)
		}
	}
	if q.Nonce != "" {
		if a.Freshness, err = s.freshness(o, q.Nonce); err != nil {
			return PollAnswer{}, err
		}
		if a.Freshness != "" {
			s.reports.proved(&p, s.clock.DatabaseNow())
		}
	}
	return a, nil
}

// coded returns a delta of o's payload against the node's dictionary, or nil if the full payload
// must be sent.
func (s *Delivery) coded(o offer, held seal.DictionaryID) *seal.Coding {
	c := o.codings.Get(held)
	if c != nil {
		s.count.Coded.Add(1)
		s.count.CodedSaved.Add(uint64(len(o.artefact.Payload) - len(c.Body)))
	}
	return c
}

func checkPoll(q *nodeproto.Poll) error {
	if q.Wait < 0 || q.Wait > nodeproto.MaxWait {
		return model.Malformed("", "wait", "poll_malformed", "wait must be between 0 and %d seconds", nodeproto.MaxWait/time.Second)
	}
	if q.Nonce != "" && !seal.ValidNonce(q.Nonce) {
		return model.Malformed("", "nonce", "poll_malformed", "nonce must be 16 to 64 lower-case hex digits")
	}
	if len(q.TrustedKeys) > maxAckKeys {
		return model.Malformed("", "trusted_keys", "poll_malformed", "at most %d keys are allowed", maxAckKeys)
	}
	if q.Held != "" && !model.IsHex(q.Held, 64) {
		return model.Malformed("", "held", "poll_malformed", "the parameter \"held\" must be a payload hash of 64 lower-case hex digits")
	}
	if q.ContentHash != "" && !model.IsHex(q.ContentHash, 64) {
		return model.Malformed("", "content_hash", "poll_malformed", "the content hash must be 64 lower-case hex digits")
	}
	if len(q.Trial) > barrier.MaxIDBytes {
		return model.Malformed("", "trial", "poll_malformed", "trial must be a rollout ID of at most %d bytes", barrier.MaxIDBytes)
	}
	if q.Purged != "" && q.Purged != nodeproto.NoPurges {
		if _, err := seal.ParsePurgeMark(q.Purged); err != nil {
			return model.Malformed("", "purged", "poll_malformed", "%v", err)
		}
	}
	return nil
}

// nodePlace is a node's position relative to the live activation.
type nodePlace int

const (
	nodeCurrent nodePlace = iota
	nodeBehind
	nodeAhead
)

// offer is the activation that a particular node should serve.
type offer struct {
	epoch, generation, version uint64
	hash                       string
	artefact                   *payload      // nil when nothing is published
	codings                    *live.Codings // nil for a trial, whose payload nodes already have
}

// payload is an artefact whose payload bytes can be omitted from a response.
type payload seal.Artefact

// without returns the artefact, omitting the payload if its hash equals held.
func (p *payload) without(held string) (a *seal.Artefact, isHeld bool) {
	if held == "" || held != p.PayloadBLAKE3 {
		return (*seal.Artefact)(p), false
	}
	bare := seal.Artefact(*p)
	bare.Payload = nil
	return &bare, true
}

func offerOf(l *live.View) offer {
	return offer{l.Epoch, l.Generation, l.Version, l.Hash, (*payload)(l.Artefact), l.Codings}
}

// placeOf returns the activation that the node should serve and the node's position relative to it.
func placeOf(l *live.View, t *live.Trial, p *model.Principal, q *nodeproto.Poll) (nodePlace, offer) {
	if t.Concerns(p.NodeID) && t.Row.Epoch == l.EpochNow && live.Newer(t.Row.Epoch, t.Row.Generation, l.Epoch, l.Generation) {
		tried := offer{t.Row.Epoch, t.Row.Generation, t.Row.Version, t.Row.ContentHash, (*payload)(t.Artefact()), nil}
		switch {
		case t.Issued(q.Epoch, q.Generation) && pollHas(q, t.Row.Version, t.Row.ContentHash):
			// The node is serving the trial, or has yet to revert it. It is not ahead in either
			// case.
			return nodeCurrent, tried
		case q.Trial == string(t.Rollout.ID) && tried.artefact != nil && live.Newer(tried.epoch, tried.generation, q.Epoch, q.Generation):
			return nodeBehind, tried
		}
	}
	if confirms(l, q) {
		return nodeBehind, offerOf(l)
	}
	return placeLive(l, q), offerOf(l)
}

// confirms reports whether l confirms the trial that the node is serving.
func confirms(l *live.View, q *nodeproto.Poll) bool {
	return q.Trial != "" && l.Row != nil && l.Row.Kind == seal.KindConfirmed &&
		q.Epoch == l.Epoch && q.Generation == l.Generation
}

func placeLive(l *live.View, q *nodeproto.Poll) nodePlace {
	if q.Epoch != 0 || q.Generation != 0 {
		switch {
		case live.Newer(q.Epoch, q.Generation, l.Epoch, l.Generation):
			return nodeAhead
		case live.Newer(l.Epoch, l.Generation, q.Epoch, q.Generation) && l.Artefact != nil:
			return nodeBehind
		}
	}
	switch {
	case pollHas(q, l.Version, l.Hash):
		return nodeCurrent
	case l.Artefact == nil:
		return nodeAhead
	}
	// The node lost the artefact of this generation, or it has other content under the same number.
	// In the second case it rejects the offer as an equivocation and sends the proof in its ack.
	return nodeBehind
}

// pollHas reports whether the polling node serves the given snapshot. Older nodes send no hash.
func pollHas(q *nodeproto.Poll, version uint64, hash string) bool {
	return q.Have == version && (q.ContentHash == "" || q.ContentHash == hash)
}

// nothingNew reports whether the node serves o, or has said that it cannot install it.
func nothingNew(place nodePlace, o offer, q *nodeproto.Poll) bool {
	if place == nodeBehind && q.Rejected != "" {
		return q.Rejected == nodeproto.Fingerprint((*seal.Artefact)(o.artefact))
	}
	return place == nodeCurrent
}

// wait blocks until there is a newer activation or purge for q, or the wait ends.
func (s *Delivery) wait(ctx context.Context, l *live.View, t *live.Trial, h *purgeHead, p *model.Principal, q *nodeproto.Poll) (place nodePlace, o offer, _ *purgeHead, recheck bool) {
	place, o = placeOf(l, t, p, q)
	if !s.waiters.Enter() {
		return place, o, h, false
	}
	defer s.waiters.Leave()
	timer := time.NewTimer(q.Wait)
	defer timer.Stop()
	var rechecks chan struct{}
	if q.AckFormat != 0 { // older nodes would only pause
		rechecks = s.reports.rechecks(p.NodeID)
	}
	for nothingNew(place, o, q) && (h == nil || h.text == q.Purged) {
		var purged <-chan struct{}
		if h != nil {
			purged = s.purgeLog.head.Changed(h)
		}
		// Only polls that name a trial wake up when the trial changes.
		var tried <-chan struct{}
		if q.Trial != "" {
			tried = s.state.TrialChanged(t)
		}
		select {
		case <-s.state.Changed(l):
		case <-tried:
		case <-purged:
			h = s.purgeLog.head.Load()
		case <-rechecks:
			return place, o, h, true
		case <-timer.C:
			return place, o, h, false
		case <-ctx.Done():
			return place, o, h, false
		case <-s.waiters.Stopping():
			return place, o, h, false
		}
		l, t = s.state.Loaded(), s.state.Trial()
		place, o = placeOf(l, t, p, q)
	}
	return place, o, h, false
}

// freshness signs a statement that binds the node's nonce to the current activation. It returns ""
// if nothing is published.
func (s *Delivery) freshness(o offer, nonce string) (string, error) {
	if o.artefact == nil {
		return "", nil
	}
	return seal.SignFreshness(s.keys.Signing, seal.FreshnessStatement{
		Nonce: nonce, Epoch: o.epoch, Generation: o.generation, ContentHash: o.hash, IssuedAt: s.clock.Now(),
	})
}

// trialOf returns the trial for a poll, reloading it if the cached state may be behind q.Trial.
func (s *Delivery) trialOf(ctx context.Context, q *nodeproto.Poll, l *live.View) (*live.Trial, error) {
	t := s.state.Trial()
	switch {
	case q.Trial == "",
		t != nil && string(t.Rollout.ID) == q.Trial && !t.Rollout.Voting(),
		confirms(l, q):
		return t, nil
	}
	if err := s.state.RefreshTrial(ctx); err != nil {
		return nil, err
	}
	return s.state.Trial(), nil
}
