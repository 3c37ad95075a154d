package flow

import (
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

const roundTrip = 100 * time.Millisecond

// stream is a Window and a peer.
type stream struct {
	Window
	open int // what the peer may send
	now  time.Duration
}

func newStream(a Account) *stream { return &stream{Window: Window{Account: a}, open: BaseWindow} }

// send plays round trips in which the peer sends up to n bytes, which are read at once.
func (s *stream) send(rounds, n int) {
	for range rounds {
		s.now += roundTrip
		sent := min(n, s.open)
		s.open += s.Consume(sent, MaxWindow, s.now, roundTrip) - sent
	}
}

func TestWindowFollowsTheRate(t *testing.T) {
	b := NewBudget(NodeBudget)
	s := newStream(b.Account(fair.Owner{}))
	for _, step := range []struct{ rounds, n, least, most int }{
		{100, 1000, BaseWindow, BaseWindow},
		{2, MaxWindow, MaxWindow, MaxWindow},
		{100, MaxWindow, MaxWindow, MaxWindow},
		{2000, 5000, BaseWindow, 500_000},
	} {
		s.send(step.rounds, step.n)
		if s.open < step.least || s.open > step.most || b.Used() != int64(s.open-BaseWindow) {
			t.Fatalf("after %+v, the window is %d, and %d are charged", step, s.open, b.Used())
		}
	}
	if s.Close(); b.Used() != 0 {
		t.Errorf("%d bytes remain charged", b.Used())
	}
}

func TestStalledStreamsLeaveWindowsForOthers(t *testing.T) {
	var owners fair.Owners
	owners.Set("a", "alpha")
	owners.Set("b", "beta")
	b := NewBudget(NodeBudget)
	promised := 0
	for range 5000 {
		s := newStream(b.Account(owners.Of("a")))
		s.send(3, MaxWindow)
		promised += s.open - BaseWindow
	}
	if int64(promised) != b.Used() || b.Used() > fair.Share(NodeBudget) {
		t.Errorf("%d bytes are promised, and %d charged", promised, b.Used())
	}
	other := newStream(b.Account(owners.Of("b")))
	if other.send(3, MaxWindow); other.open != MaxWindow {
		t.Errorf("another workspace got a window of %d", other.open)
	}
}

func TestUnreadIsLimited(t *testing.T) {
	var u Unread
	u.Add(10*slowestReader, time.Hour)
	if got := u.Left(time.Hour + time.Second); got != 9*time.Second {
		t.Errorf("got %s", got)
	}
	u.Add(1<<30, time.Hour)
	if got := u.Left(time.Hour); got != maxReadTime {
		t.Errorf("got %s", got)
	}
}
