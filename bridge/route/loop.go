package route

import (
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/loop"
)

var errHopLimit = fmt.Errorf("did not forward a message that has passed more than %d routes; if it is a reply that "+
	"copies its request's properties, give replies their own topics and add %s to transform.properties.remove",
	loop.MaxHops, document.OriginProperty)

// endLoop handles a message that must not be forwarded again.
func (r *Route) endLoop(w *work) {
	r.count(&r.counts.looped)
	switch verdict := r.rules.path.Check(w.d.Properties, loop.FingerprintOf(w.d.Topic, w.d.Payload)); verdict {
	case loop.AtLimit:
		r.reject(w, errHopLimit)
	case loop.BeyondLimit: // another dead letter could continue the loop
		r.drop(w, errHopLimit.Error())
	case loop.Returned:
		r.warnOfReturn(w.d.Topic)
		r.settle(w)
	default:
		r.endEcho(w)
	}
}

// endEcho settles an echo. A retained one gets a reason, which an MQTT source reports if it was
// restoring the message.
func (r *Route) endEcho(w *work) {
	if w.d.Retain {
		w.d.Drop("they were first published at the target, which may have changed or deleted them since; " +
			"if it has lost them, publish them there again")
	}
	r.settle(w)
}

// warnOfReturn logs at most once a minute, because a loop returns every message.
func (r *Route) warnOfReturn(topic string) {
	now := r.cfg.Now()
	r.mu.Lock()
	due := now.Sub(r.loopLogged) >= time.Minute
	if due {
		r.loopLogged = now
	}
	r.mu.Unlock()
	if due {
		r.cfg.Log.Warn("a forwarded message came back to its source broker, whose subscribers received it twice; "+
			"to prevent that, put the routes of both directions in one document", "route", r.cfg.Route.ID, "topic", topic)
	}
}
