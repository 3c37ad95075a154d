package run

import (
	"math"
	"runtime/debug"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/internal/sys/memory"
)

// Waiting messages have one budget for the process. The sessions that can build up a backlog get equal,
// fixed shares of it, so that a blocked one cannot starve another.
//
// For example, a container of 512 MiB has a heap limit of 448 MiB and a budget of 112 MiB. Each of 14
// MQTT sources stops reading at 8 MiB, and leaves the rest at its broker.

// processBudget returns the bytes that waiting messages may occupy. The other three quarters of the heap
// are for the routes' samples, the copies that are being sent, and garbage.
func processBudget() int {
	limit := debug.SetMemoryLimit(-1) // GOMEMLIMIT, if that is set
	if detected := memory.HeapLimit(); detected > 0 {
		limit = min(limit, detected)
	}
	return int(min(limit/4, math.MaxInt))
}

// divideBudget gives the sessions their shares under d. The caller must hold r.mu.
func (r *Runner) divideBudget(d *document.Document) {
	readers, targets := map[string]int{}, map[string]bool{}
	for _, x := range d.Routes {
		// JetStream and HTTP deliver only a fixed number of messages at a time.
		if from := r.sessions[x.From.Session].doc; from.Kind == document.MQTT || from.Core {
			readers[from.ID]++
		}
		targets[x.To.Session] = true
		targets[x.DeadLetter.Session] = true
	}
	share := r.budget / max(len(readers), 1)
	for id, u := range r.sessions {
		reserve, borrowLimit := share, share
		// Such a session cannot stop reading at QoS 0, so its routes have to enforce the share.
		if u.doc.Core || targets[id] {
			routes := max(readers[id], 1)
			reserve = share / (2 * routes)
			borrowLimit -= (routes - 1) * reserve
		}
		u.share.Store(int64(share))
		u.routeShare.Store(int64(reserve))
		u.borrowLimit.Store(int64(borrowLimit))
	}
}

func (u *unit) memoryShare() int { return int(u.share.Load()) }

// queueBytes returns how much a route of the session may queue now. Traffic is rarely even, so only half
// of the share is reserved. With 20 MiB and 10 routes, a busy one can take 11 MiB, and each other still has 1.
func (u *unit) queueBytes() int {
	if u.queued.Load() < u.borrowLimit.Load() {
		return u.memoryShare()
	}
	return int(u.routeShare.Load())
}
