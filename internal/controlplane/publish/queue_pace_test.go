package publish

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestOnlyFewRecentUpdatesWaitForAVersion(t *testing.T) {
	large := zonedns.Edit{Type: zone.TypeTXT}
	for range 1000 {
		large.Contents = append(large.Contents, rand.Text())
	}
	var p pacer
	now := time.Now()
	p.add(zonedns.Entries{{ID: "update"}}, now)
	p.add(zonedns.Entries{{ID: "large", Edits: []zonedns.Edit{large}}}, now)

	alone := change.Summary{Open: 1, Queued: map[string]bool{"update": true}}
	if !p.mayWait(alone, now) || p.mayWait(alone, now.Add(maxPostponement)) {
		t.Error("an update must wait, but only for maxPostponement")
	}
	for beside, queued := range map[string]map[string]bool{
		"another change": {"update": true, "other": true},
		"a filling log":  {"update": true, "large": true},
		"a trial":        {"update": true},
	} {
		if p.mayWait(change.Summary{Open: 2, Queued: queued}, now) {
			t.Errorf("the queue waits in spite of %s", beside)
		}
	}
}
