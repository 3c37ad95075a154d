package publish

import (
	"maps"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
)

const (
	// maxPostponement is how long a logged update may wait for others to share its version.
	maxPostponement = time.Second
	// maxPostponedBytes leaves room in a log for the updates that arrive while these are published.
	maxPostponedBytes = zonedns.LogSize * 2 / 5
	// postponedPause is how long the queue waits after it has found only postponed updates.
	postponedPause = 100 * time.Millisecond
)

// pacer spaces out the versions of a burst of logged updates. Nodes already serve those, and each
// version makes every node store and compile the zone. Its state is only a hint: another process
// publishes the changes at once.
type pacer struct {
	mu        sync.Mutex
	postponed map[string]postponement // by the ID of the change
}

type postponement struct {
	until time.Time
	bytes int // in the log
}

// Postpone lets the changes of new log entries wait for more. Call it before they are stored.
func (u *UpdateQueue) Postpone(entries zonedns.Entries) {
	u.changes.queue.pacer.add(entries, time.Now())
}

func (p *pacer) add(entries zonedns.Entries, now time.Time) {
	size := zonedns.EncodedSize(entries)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.postponed == nil {
		p.postponed = map[string]postponement{}
	}
	maps.DeleteFunc(p.postponed, func(_ string, w postponement) bool { return !now.Before(w.until) })
	for _, e := range entries {
		p.postponed[e.ID] = postponement{until: now.Add(maxPostponement), bytes: size / len(entries)}
	}
}

// mayWait reports whether every unfinished change can be left for a later step.
func (p *pacer) mayWait(sum change.Summary, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	bytes := 0
	for id := range sum.Queued {
		w := p.postponed[id]
		if !now.Before(w.until) {
			return false
		}
		bytes += w.bytes
	}
	noneOnTrial := sum.Open == len(sum.Queued)
	return noneOnTrial && bytes < maxPostponedBytes
}
