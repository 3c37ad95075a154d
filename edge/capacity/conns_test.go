package capacity

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/problem"
)

type fakeConn struct {
	name   string
	closed *[]string
}

func (c fakeConn) HasInput() bool { return c.name == "unread input" }
func (c fakeConn) CloseIdle()     { *c.closed = append(*c.closed, c.name) }

func TestOrderOfReclaiming(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewConns(ConnConfig{Max: 10, Limit: problem.ConnectionLimit, Now: time.Now})
		var closed []string
		serve := func(name string, size int64) *Slot {
			slot := s.TryAdmit(netip.Addr{})
			slot.Attach(fakeConn{name, &closed})
			slot.Begin()
			slot.End(time.Now(), size, false)
			time.Sleep(time.Millisecond)
			return slot
		}
		wantClosed := func(want ...string) {
			t.Helper()
			for s.Reclaim(problem.ConnectionLimit) {
			}
			if !slices.Equal(closed, want) {
				t.Errorf("closed %q, want %q", closed, want)
			}
			closed = nil
		}
		serve("busy", 0).Begin()
		serve("unread input", 0)
		serve("large response", 1<<20)
		oldest := serve("oldest", 0)
		usedAgain := serve("used again", 0)
		serve("newest", 0)
		wantClosed()

		time.Sleep(servedGrace)
		s.Reclaim(problem.ConnectionLimit)
		usedAgain.Begin()
		usedAgain.End(time.Now(), 0, false)
		wantClosed("oldest", "newest", "large response")
		if oldest.Begin(); !oldest.Reclaimed() {
			t.Error("a late request revived a closed connection")
		}

		time.Sleep(inputGrace)
		wantClosed("unread input", "used again")
	})
}

func TestFilesLeaveAReserve(t *testing.T) {
	for files, want := range map[Files]int{1024: 256, 4096: 1024, 65536: 1024} {
		if got := int(files) - int(files.HTTP()) - 2*files.Minor(4096); got != want {
			t.Errorf("%d of %d descriptors are reserved, want %d", got, files, want)
		}
	}
}
