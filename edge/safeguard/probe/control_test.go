package probe

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

func TestLastingPartialOutageOfBothOrigins(t *testing.T) {
	for nodes := 1; nodes <= 3; nodes++ {
		w := newWorld(t, uint64(nodes), nodes, movedOrigin()).publish()
		w.watch(2 * time.Minute)
		fails := map[bool]func(call) bool{false: oneInTen(), true: oneInTen()}
		w.origin = func(c call, changed bool) response {
			if fails[changed](c) {
				return response{status: http.StatusBadGateway}
			}
			return response{}
		}
		if f, after := w.watch(3 * time.Minute); f != nil {
			t.Errorf("%d nodes: harm after %s: %s", nodes, after, f.Message)
		}
	}
}

// Every kind of request fails, so each wants control requests of its own.
func TestControlRequestsAreBounded(t *testing.T) {
	w := newWorld(t, 1, 1, movedOrigin()).publish()
	w.criteria.Watched = func(string, string) bool { return false } // the failures go on
	var sent atomic.Int64
	w.origin = func(c call, changed bool) response {
		if !changed {
			sent.Add(1)
		}
		return failing(response{status: http.StatusInternalServerError}, notTheFront)(c, changed)
	}
	const seconds = 60
	w.watch(seconds * time.Second)
	if n := sent.Load(); n < bakeReplies || n > bakeReplies+seconds*maxControlRate {
		t.Errorf("the old origin got %d requests in %d s", n, seconds)
	}
}

func TestClientsThatLeaveALongPoll(t *testing.T) {
	w := newWorld(t, 1, 1, movedOrigin())
	poll := response{http.StatusOK, 25 * time.Second}
	w.origin = func(c call, _ bool) response {
		if c.path != "/login" {
			return response{}
		}
		return poll
	}
	w.also = func() []call { return []call{{address(w.random.IntN(10)), http.MethodPost, "/login"}} }
	w.publish()
	poll = response{traffic.StatusAbandoned, 20 * time.Second}
	w.wantNoHarm(t)
	if found := w.problems().Regressions; len(found) > 0 {
		t.Errorf("got the warning %+v", found[0])
	}
	poll.wait = 40 * time.Second
	w.wantHarm(t, evidence.Abandoned)
}

// The old front page has cleared slow logins. Those replies say nothing about an outage that follows.
func TestControlComesFromTheTimeOfItsFailure(t *testing.T) {
	w := newWorld(t, 1, 1, movedOrigin())
	w.criteria.Bake, w.visitors = false, 0
	w.also = func() []call { return []call{{w.visit().client, http.MethodPost, "/login"}} }
	w.publish().origin = failing(response{http.StatusOK, 150 * time.Millisecond}, notTheFront)
	slower := w.wantHarm(t, evidence.Latency)
	w.criteria.Consents = map[string]evidence.Consent{slower.Zone: {Accepted: []string{slower.Accept}}}
	w.origin = func(call, bool) response { return response{status: http.StatusInternalServerError} }
	w.wantNoHarm(t)
}
