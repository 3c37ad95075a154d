package publish

import (
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

func TestFrozenUpdatesPassBeyondTheLimit(t *testing.T) {
	b := &change.Backlog{Freeze: change.Freeze{By: "operator"}}
	for n := 1; n <= maxFrozenUpdates+1; n++ {
		c := change.New(time.Time{}, model.Principal{}, change.KindOps, "")
		c.Author.Key = new(change.Key)
		c.AddZone(change.ZoneRef{}, change.ZoneContent{})
		b.Changes = append(b.Changes, c)
		if passes := updatesThatPass(b, isUpdate)[c]; passes != (n > maxFrozenUpdates) {
			t.Fatalf("update %d passes: %t", n, passes)
		}
	}
}
