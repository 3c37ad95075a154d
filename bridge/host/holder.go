package host

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// A member on standby cannot see that the holder of a session has lost its broker, and members share
// nothing but their stores. So a holder that has a problem posts a notice: it takes one more lease, with
// the problem in place of its name. Another member reads that by failing to acquire the lease. It does so
// only when asked for its status, so a healthy cohort makes no further requests.
const (
	noticeTTL = 5 * healthCheck
	// noticeReader is the name under which a member tries to acquire a notice.
	noticeReader = "?"
	// noticeWait is how long a status waits for the lease store.
	noticeWait = 500 * time.Millisecond
)

// notices caches the problems of other members, so that frequent requests do not load the store.
type notices struct {
	mu       sync.Mutex
	problems []string
	readAt   time.Time
	reading  chan struct{} // closed when the running read ends; nil if there is none
}

func (h *Host) noticeOf(member string) (barrier.Leases, error) {
	return h.cfg.Leases.Session(fmt.Sprintf("notice-%.8x", sha256.Sum256([]byte(member))))
}

// postNotice replaces or renews this member's notice, which is zero if there is none, and returns the new one.
// It ignores errors: the sessions report a failing store, and a notice expires.
func (h *Host) postNotice(ctx context.Context, posted barrier.Lease, status bridge.Status, problem string) barrier.Lease {
	holds := slices.ContainsFunc(status.Sessions, func(s bridge.SessionStatus) bool { return s.Exclusive && s.State != bridge.Standby })
	var text string
	if holds {
		text = safetext.Clip(safetext.Escape(problem), barrier.MaxNameBytes)
	}
	if h.cfg.Leases == nil || (text == "" && posted.Holder == "") {
		return posted
	}
	leases, err := h.noticeOf(h.cfg.Process.MemberID)
	if err != nil {
		return posted
	}
	call, cancel := context.WithTimeout(ctx, healthCheck)
	defer cancel()
	if posted.Holder != "" && posted.Holder != text {
		_ = leases.Release(call, posted)
	}
	if text == "" {
		return barrier.Lease{}
	}
	posted, _ = leases.Acquire(call, text, noticeTTL)
	return posted
}

// DeepStatus is Status with HolderProblems. It waits up to half a second for those.
func (h *Host) DeepStatus() Status {
	s := h.Status()
	var holders []string
	for _, x := range s.Sessions {
		if x.State == bridge.Standby && x.Holder != "" && !slices.Contains(holders, x.Holder) {
			holders = append(holders, x.Holder)
		}
	}
	if h.cfg.Leases != nil && len(holders) > 0 {
		s.HolderProblems = h.notices.get(func() []string { return h.readNotices(holders) })
	}
	return s
}

// get returns the latest result of read, which it runs in the background if that is too old.
func (n *notices) get(read func() []string) []string {
	n.mu.Lock()
	if n.reading == nil && time.Since(n.readAt) >= healthCheck {
		n.reading = make(chan struct{})
		go func() {
			problems := read()
			n.mu.Lock()
			defer n.mu.Unlock()
			close(n.reading)
			n.problems, n.readAt, n.reading = problems, time.Now(), nil
		}()
	}
	reading := n.reading
	n.mu.Unlock()
	if reading != nil {
		select {
		case <-reading:
		case <-time.After(noticeWait):
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.problems
}

func (h *Host) readNotices(members []string) (problems []string) {
	ctx, cancel := context.WithTimeout(context.Background(), healthCheck)
	defer cancel()
	for _, member := range members {
		leases, err := h.noticeOf(member)
		if err != nil {
			continue // the sessions report a failing store
		}
		free, err := leases.Acquire(ctx, noticeReader, barrier.MinLease)
		if err == nil {
			_ = leases.Release(ctx, free) // otherwise it expires
		} else if held, ok := errors.AsType[*barrier.HeldError](err); ok {
			problems = append(problems, fmt.Sprintf("on %s: %s", member, held.Holder))
		}
	}
	return problems
}
