package fair

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

func takeAll(b *Budget, o Owner) (n int64) {
	for b.Take(o, 1) {
		n++
	}
	return n
}

func TestBudgetLeavesAShareOnlyIfThereAreOtherWorkspaces(t *testing.T) {
	var owners Owners
	owners.Set("a1", "alpha")
	owners.Set("a2", "alpha")
	if n := takeAll(&Budget{Limit: 64}, owners.Of("a1")); n != 64 {
		t.Errorf("the only workspace took %d of 64", n)
	}
	if n := takeAll(&Budget{Limit: 64, BetweenZones: true}, ZoneOwner("a1")); n != 48 {
		t.Errorf("one zone took %d of 64", n)
	}
	owners.Set("b", "beta")
	b := &Budget{Limit: 64}
	var got []int64
	for _, o := range []Owner{owners.Of("a1"), owners.Of("a2"), owners.Of("b"), owners.Of("new"), owners.Of("newer")} {
		got = append(got, takeAll(b, o))
	}
	if want := []int64{48, 0, 12, 3, 1}; !slices.Equal(got, want) {
		t.Errorf("the zones took %v, want %v", got, want)
	}
	if b.Release(owners.Of("a2"), 48); b.Used() != 16 || len(b.held) != 3 {
		t.Errorf("%d owners still hold %d", len(b.held), b.Used())
	}
}

func TestInterleave(t *testing.T) {
	items := strings.Fields("a1 a2 a3 b1 c1 b2")
	Interleave(items, func(s string) byte { return s[0] })
	if got := strings.Join(items, " "); got != "a1 b1 c1 a2 b2 a3" {
		t.Error(got)
	}
}

func TestWaitersTakeTurnsByKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns, abandoned := NewTurns[byte](1), make(chan struct{})
		turns.Acquire('a', nil)
		var order []string
		for _, name := range strings.Fields("a1 a2 x1 a3 b1 b2") {
			var done chan struct{}
			if name[0] == 'x' {
				done = abandoned
			}
			go func() {
				if turns.Acquire(name[0], done) {
					order = append(order, name)
					turns.Release()
				}
			}()
			synctest.Wait()
		}
		close(abandoned)
		synctest.Wait()
		turns.Release()
		synctest.Wait()
		if got := strings.Join(order, " "); got != "a1 b1 a2 b2 a3" || turns.free != 1 || len(turns.waiters) > 0 {
			t.Errorf("served %s, leaving %d free and %v", got, turns.free, turns.waiters)
		}
	})
}
