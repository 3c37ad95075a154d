package authority

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestUpdatesAreLimitedByKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(Updates)
		admit := func(name string) error { return s.admit(keyID{zone: zone.MustName(name + ".example")}) }
		for i := range maxKeyUpdates {
			if err := admit("busy"); err != nil {
				t.Fatalf("update %d: %v", i, err)
			}
		}
		if _, recorded := admit("busy").(*change.Reason); !recorded || admit("busy") != errFlood || admit("quiet") != nil {
			t.Error("want one refusal with a reason, then one without, and none for another key")
		}
		if time.Sleep(time.Minute); admit("busy") != nil {
			t.Error("the limit lasts longer than a minute")
		}
	})
}
