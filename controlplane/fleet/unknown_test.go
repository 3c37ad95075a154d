package fleet

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestWritesForUnknownNodesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &UnknownNodes{written: map[string]time.Time{}}
		for i := range 2 * maxUnknown {
			address := fmt.Sprint("192.0.2.", i)
			if first, second := u.admit(address), u.admit(address); first != (i < maxUnknown) || second {
				t.Errorf("the polls from %s cause writes: %t, %t", address, first, second)
			}
		}
		<-time.After(unknownLifetime)
		if u.Polling() || !u.admit("192.0.2.99") {
			t.Error("silent nodes still count")
		}
	})
}
