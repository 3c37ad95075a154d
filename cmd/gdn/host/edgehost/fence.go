package edgehost

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

const (
	// startupWait is how long a new process waits for an unresponsive control plane before it is ready
	// with its stored configuration.
	startupWait = 3 * time.Second
	// probeWait is how long a readiness check waits for the first responses. Probes often have a second.
	probeWait = 500 * time.Millisecond
	// heartbeatTimeout keeps a connection that has gone dead from hiding that contact is lost or back.
	heartbeatTimeout = 10 * time.Second
	// verdictLifetime ends a fence for lag if the node no longer asks about it.
	verdictLifetime = nodeproto.MaxBackoff + heartbeatTimeout
)

// fence keeps a node from asking for traffic while it is known to be outdated or removed. The node
// still serves every request that arrives. Silence never raises the fence, because the fleet must
// work without a control plane.
type fence struct {
	log  *slog.Logger
	mark removalMark
	// changed is called with whether the node is fenced, whenever the result of reason changes.
	changed func(fenced bool)
	checked chan struct{} // closed at the end of the check at startup

	mu            sync.Mutex
	polled, asked bool // the first poll and the first heartbeat are over
	installing    bool // the first poll has brought a newer version
	removed       bool
	chosen        bool   // the node lacks only what its administrator holds back
	served        string // content hash
	outdated      string // content hash
	expiry        *time.Timer
	why           string
}

const (
	whyChecking = "checking for a newer configuration"
	whyRemoved  = "this node was removed from the fleet; stop it, or add it again"
	whyOutdated = "this node lacks a version that most nodes serve; gdn node list shows its last error"
)

// newFence returns a fence that also governs the node's own DNS answers, and its place in the fleet's.
func newFence(e *Edge) *fence {
	changed := func(fenced bool) {
		e.managed.dns.table.SetFenced(fenced)
		e.dnsReports.nudge()
	}
	f := &fence{log: e.cfg.Logger, changed: changed, checked: make(chan struct{}), why: whyChecking}
	f.mark = removalMark{e.state, e.cfg.Token}
	f.update(func() { f.removed = f.mark.isSet() })
	if e.cfg.Restart.Previous.Serving { // the old process has kept the state current
		f.endCheck()
	}
	return f
}

// run limits the check at startup.
func (f *fence) run(ctx context.Context) {
	wait.Sleep(ctx, startupWait)
	f.endCheck()
}

func (f *fence) endCheck() { f.update(func() { f.polled, f.asked = true, true }) }

// awaitCheck waits briefly for the check at startup.
func (f *fence) awaitCheck() {
	select {
	case <-f.checked:
	case <-time.After(probeWait):
	}
}

// reason returns why the node must not get traffic, or "".
func (f *fence) reason() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.why
}

func (f *fence) update(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	wasChecking, wasFenced := f.checking(), f.fenced()
	change()
	switch {
	case f.removed:
		f.why = whyRemoved
	case f.fenced():
		f.why = whyOutdated
	case !f.checking():
		f.why = ""
	default:
		f.why = whyChecking
	}
	if wasChecking && !f.checking() {
		close(f.checked)
	}
	if f.fenced() && !wasFenced {
		f.log.Warn("no longer ready for traffic", "reason", f.why)
	}
	if f.fenced() != wasFenced || f.checking() != wasChecking {
		f.changed(f.fenced())
	}
}

func (f *fence) checking() bool { return !f.polled || !f.asked || f.installing }

func (f *fence) fenced() bool {
	// The control plane may not know of a hold yet.
	lags := f.outdated != "" && f.outdated == f.served && !f.chosen
	return f.removed || lags
}

// heard takes the result of a heartbeat.
func (f *fence) heard(self nodeproto.Self, err error) {
	f.update(func() {
		f.asked = true
		f.outdated = self.Outdated // empty after a failure
		// A removal holds until the token works again, as it can after a restore.
		removed := err != nil && (f.removed || saysRemoved(err))
		if removed != f.removed {
			f.removed = removed
			_ = f.mark.set(removed) // otherwise the next process learns it from the control plane
		}
		if f.expiry != nil {
			f.expiry.Stop()
		}
		if f.outdated != "" {
			f.expiry = time.AfterFunc(verdictLifetime, f.forgetLag)
		}
	})
}

func (f *fence) forgetLag() { f.update(func() { f.outdated = "" }) }

func saysRemoved(err error) bool {
	refusal, ok := errors.AsType[*client.Error](err)
	return ok && slices.ContainsFunc(refusal.Errors, func(p client.Problem) bool { return p.Code == nodeproto.CodeRemoved })
}

// serves takes an acknowledgement. The agent sends one after each attempt to install a version.
func (f *fence) serves(a nodeproto.Ack) {
	chosen := a.Held && !nodeproto.LagsOnHold(a.Error)
	f.update(func() { f.served, f.chosen, f.installing = a.ContentHash, chosen, false })
}

// polls notes the start of a poll, which follows an offer that needed no acknowledgement.
func (f *fence) polls() { f.update(func() { f.installing = false }) }

// answered takes the result of a poll.
func (f *fence) answered(offered bool) {
	f.update(func() {
		f.installing = offered && !f.polled
		f.polled = true
	})
}

// fencedSource shows the fence what the node and the control plane tell each other.
type fencedSource struct {
	reportingSource
	fence   *fence
	failed  <-chan struct{} // closed if the process stops because of a fault
	proof   *atomic.Pointer[seal.SignedActivation]
	refusal *atomic.Pointer[client.Error]
}

func newFencedSource(e *Edge) fencedSource {
	return fencedSource{reportingSource{e.source, e.problems}, e.fence, e.failed, &e.proof, &e.pollRefusal}
}

func (s fencedSource) Self(ctx context.Context) (nodeproto.Self, error) {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	self, err := s.reportingSource.Self(ctx)
	s.fence.heard(self, err)
	return self, err
}

func (s fencedSource) Poll(ctx context.Context, p nodeproto.Poll) (nodeproto.Answer, error) {
	s.fence.polls()
	answer, err := s.reportingSource.Poll(ctx, p)
	if ctx.Err() == nil { // the agent repeats a poll that it has interrupted
		s.fence.answered(answer.Artefact != nil)
		refusal, _ := errors.AsType[*client.Error](err)
		s.refusal.Store(refusal)
	}
	return answer, err
}

func (s fencedSource) Ack(ctx context.Context, a nodeproto.Ack) error {
	s.fence.serves(a)
	s.proof.Store(new(a.Activation))
	select {
	case <-s.failed:
		a.Stopping = false // a change may be the cause, and a normal stop would excuse it
	default:
	}
	return s.reportingSource.Ack(ctx, a)
}
