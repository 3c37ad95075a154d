package api

import (
	"errors"
	"io"
	"net/http"
	"sync"
	"syscall"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

const (
	// minCutOff is how long a poll must have lasted for its failure to count as a proxy timeout.
	minCutOff = 500 * time.Millisecond
	// waitLimitTTL is how long polls stay short before the client tries a full wait again.
	waitLimitTTL = 10 * time.Minute
)

// isCutOff reports whether err could be a proxy's response to an idle request.
func isCutOff(err error) bool {
	if e, ok := errors.AsType[*client.Error](err); ok {
		return e.Code == "unexpected_answer" && (e.Status >= http.StatusBadGateway || e.Status == http.StatusRequestTimeout)
	}
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}

// waitLimit learns how long a proxy lets a poll wait. The zero value imposes no limit.
type waitLimit struct {
	mu      sync.Mutex
	lastCut time.Duration // duration of the last poll that was cut off, unless one has outlasted it
	limit   time.Duration
	until   time.Time
}

func (w *waitLimit) clamp(wait time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Now().Before(w.until) {
		return min(wait, w.limit)
	}
	return wait
}

// cutOff records a poll that was cut off after elapsed. A single cut-off may be a control plane
// crash, so only a repeated one shortens later polls.
func (w *waitLimit) cutOff(elapsed time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.lastCut > 0 {
		w.limit, w.until = (elapsed * 3 / 4).Truncate(time.Second), time.Now().Add(waitLimitTTL)
	}
	w.lastCut = elapsed
}

func (w *waitLimit) completed(elapsed time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if elapsed > w.lastCut {
		w.lastCut = 0
	}
}
