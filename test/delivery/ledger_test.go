package delivery

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

var until = testwait.Until

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ledger runs a bridge and accounts for the messages of its first route.
type ledger struct {
	*run.Runner
	t       *testing.T
	dir     string
	publish func(payload string)
	sent    []string

	mu      sync.Mutex
	arrived []string
	pause   atomic.Int64 // the longest time between two new messages in the target stream
}

// deadLetters is the route setting that lets a ledger find dead letters.
const deadLetters = `dead_letter: {file: "file:dead.jsonl"}`

func newLedger(t *testing.T) *ledger {
	l := &ledger{t: t, dir: t.TempDir()}
	l.Runner = run.New(run.Options{
		Member: "m1", Secrets: session.Secrets(l.dir), StateDir: filepath.Join(l.dir, "state"),
		Backoff: session.Backoff{Min: 10 * time.Millisecond, Max: 100 * time.Millisecond},
	})
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("sent %d, arrived %d, status %+v", len(l.sent), len(l.arrivals()), l.Status())
		}
		l.stop()
	})
	return l
}

func (l *ledger) stop() { check(l.t, l.Stop(context.Background())) }

func (l *ledger) apply(format string, args ...any) *ledger {
	l.t.Helper()
	d, err := document.Parse(fmt.Appendf(nil, format, args...))
	check(l.t, err)
	p, err := l.Prepare(l.t.Context(), d)
	check(l.t, err)
	check(l.t, p.Swap(l.t.Context()))
	return l
}

// forward applies a document with the sessions a and b, and one route from a to b. The arguments
// are lists of fields.
func (l *ledger) forward(a, b, from, to string, route ...string) *ledger {
	l.t.Helper()
	return l.apply("sessions: [{id: a, %s}, {id: b, %s}]\nroutes: [{id: r, from: {session: a, %s}, to: {session: b, %s}, %s}]",
		a, b, from, to, strings.Join(route, ", "))
}

func (l *ledger) connect() {
	l.t.Helper()
	until(l.t, "all sessions converge", func() bool {
		return !slices.ContainsFunc(l.Status().Sessions, func(s bridge.SessionStatus) bool { return !s.Converged })
	})
}

// reports waits until a session is not converged for the given reason.
func (l *ledger) reports(reason string) {
	l.t.Helper()
	until(l.t, "a session reports "+reason, func() bool {
		return slices.ContainsFunc(l.Status().Sessions, func(s bridge.SessionStatus) bool {
			return !s.Converged && strings.Contains(s.Detail, reason)
		})
	})
}

func (l *ledger) route() bridge.RouteStatus { return l.Status().Routes[0] }

// next records a new message and returns its ID. A payload is the ID, optionally followed by a
// space and padding.
func (l *ledger) next() string {
	l.sent = append(l.sent, fmt.Sprint("m", len(l.sent)))
	return l.sent[len(l.sent)-1]
}

func (l *ledger) send(n int) {
	for range n {
		l.publish(l.next())
	}
}

func idOf(payload string) string {
	id, _, _ := strings.Cut(payload, " ")
	return id
}

// arrive records a message seen at the target broker.
func (l *ledger) arrive(payload []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.arrived = append(l.arrived, idOf(string(payload)))
}

func (l *ledger) arrivals() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.arrived)
}

// letters returns the IDs of the dead letters. An oversized message has an empty one.
func (l *ledger) letters() (ids []string) {
	data, _ := os.ReadFile(filepath.Join(l.dir, "dead.jsonl")) // absent until the first letter
	for line := range strings.Lines(string(data)) {
		var letter struct{ Text string }
		if json.Unmarshal([]byte(line), &letter) == nil {
			ids = append(ids, idOf(letter.Text))
		}
	}
	return ids
}

// outcome counts the messages that were not delivered, by reason.
type outcome struct{ deadLetters, expired, oversized int }

// balance waits until every sent message is at the target, in the dead-letter file, or counted.
func (l *ledger) balance(want outcome) {
	l.t.Helper()
	var got outcome
	until(l.t, "every message is accounted for", func() bool {
		r, missing := l.route(), map[string]bool{}
		letters := l.letters()
		for _, id := range l.sent {
			missing[id] = true
		}
		for _, id := range append(l.arrivals(), letters...) {
			delete(missing, id)
		}
		got = outcome{len(letters), int(r.Expired), int(r.Oversized)}
		// Read the route again: it may have received the last message after r was read.
		return r.InFlight == 0 && len(missing) == got.expired+got.oversized && l.route().InFlight == 0
	})
	if got != want {
		l.t.Errorf("undelivered messages: %+v, want %+v", got, want)
	}
}

// checkOrder verifies that exactly the sent messages arrived, first in their original order.
func (l *ledger) checkOrder() {
	l.t.Helper()
	seen := map[string]int{}
	first := slices.DeleteFunc(l.arrivals(), func(id string) bool { seen[id]++; return seen[id] > 1 })
	if !slices.Equal(first, l.sent) {
		l.t.Errorf("messages arrived as %v", first)
	}
}

// checkOnce verifies that no message arrived twice. It first sends one that follows any duplicates.
func (l *ledger) checkOnce() {
	l.t.Helper()
	l.send(1)
	until(l.t, "the last message arrives", func() bool { return slices.Contains(l.arrivals(), l.sent[len(l.sent)-1]) })
	if n := len(l.arrivals()); n != len(l.sent) {
		l.t.Errorf("%d messages arrived for %d", n, len(l.sent))
	}
}
