package mqtt

import (
	"crypto/sha256"
	"fmt"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

// A broker sends its retained messages only to a new subscription. A route that is added to an
// existing one, or that now makes something else of its messages, needs a restore instead.

// routeState is what a session remembers of a route that reads from it, also across restarts.
type routeState struct {
	ID     string `json:"id"`
	Filter string `json:"filter"` // with any $share prefix
	Output string `json:"output"` // hash of the settings that determine what the target retains

	retains bool // its target retains messages; not known for a recorded route
}

func routeStateOf(d *document.Document, r document.Route) routeState {
	to, _ := d.Session(r.To.Session)
	settings := []string{wireOf(r), to.URL, r.To.Topic.String(), string(r.To.Retain), fmt.Sprint(r.Transform.Remove)}
	for _, p := range r.Transform.Set {
		settings = append(settings, p.Name, p.Value.String())
	}
	if r.Filter != nil {
		settings = append(settings, "filter", r.Filter.String())
	}
	if r.Transform.Payload != nil {
		settings = append(settings, "payload", r.Transform.Payload.String())
	}
	return routeState{
		ID: r.ID, Filter: wireOf(r), Output: fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", settings))),
		retains: to.Kind == document.MQTT && r.To.Retain != document.RetainClear,
	}
}

// noteEdits requests a restore for each route that differs from those before. mu is held.
func (s *Session) noteEdits(before, now []routeState) {
	filters, outputs, ids := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, r := range before {
		filters[r.Filter], outputs[r.Output], ids[r.ID] = true, true, true
	}
	for _, r := range now {
		subscribed := filters[r.Filter] || s.subs.unwanted[r.Filter]
		// To a target that does not retain, an edited route would only repeat old messages.
		needsRetained := r.retains || !ids[r.ID]
		if subscribed && needsRetained && !outputs[r.Output] {
			s.restores.request(r.ID, true)
		}
	}
	s.subs.states = now
}
