package mqtt

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/retained"
	"github.com/guardyn-edge/guardyn/bridge/topic"
)

// A broker sends its retained messages only to a new subscription. A route that is added to an
// existing one, or that now makes something else of its messages, needs a restore instead. So does a
// route that moves from in/+ to in/#: its new subscription would repeat the values that it has forwarded.

// maxLeft limits routeState.Left.
const maxLeft = 8

// routeState is what a session remembers of a route that reads from it, also across restarts.
type routeState struct {
	ID     string `json:"id"`
	Filter string `json:"filter"` // with any $share prefix
	Output string `json:"output"` // hash of the settings that determine what the target retains
	// Settings are zero in the records of earlier releases.
	Settings retained.Settings `json:"settings,omitzero"`
	Session  string            `json:"session,omitzero"` // of its target
	Left     []string          `json:"left,omitempty"`   // the latest values that Settings.Target has had before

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
		Settings: retained.SettingsOf(d, r), Session: to.ID,
		retains: to.Kind == document.MQTT && r.To.Retain != document.RetainClear,
	}
}

// statesOf returns the states of the routes of d that read from the session.
func (s *Session) statesOf(d *document.Document) (all []routeState) {
	for _, r := range d.Routes {
		if r.From.Session == s.cfg.Session.ID {
			all = append(all, routeStateOf(d, r))
		}
	}
	return all
}

// Anticipate prepares for subscriptions of d that begin before the call of Fit.
func (s *Session) Anticipate(d *document.Document) {
	states := s.statesOf(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.subs.restored = s.restoredFilters(s.subs.states, states)
}

// restoredFilters returns the filters whose routes all get their retained messages from a restore,
// because they have had some of them under another filter.
func (s *Session) restoredFilters(before, now []routeState) map[string]bool {
	if s.cfg.Session.Protocol == document.MQTT311 {
		return nil // a subscription cannot decline them
	}
	restored, earlier := map[string]bool{}, byID(before)
	for _, r := range now {
		was := earlier[r.ID]
		moved := r.retains && was.Filter != r.Filter && overlap(was.Settings.From, r.Settings.From)
		others, shared := restored[r.Filter]
		restored[r.Filter] = moved && (others || !shared)
	}
	return restored
}

func overlap(a, b string) bool {
	first, firstErr := topic.ParseFilter(topic.MQTT, a)
	second, secondErr := topic.ParseFilter(topic.MQTT, b)
	return firstErr == nil && secondErr == nil && sameTopic.Feeds(first, second)
}

func byID(states []routeState) map[string]routeState {
	all := map[string]routeState{}
	for _, r := range states {
		all[r.ID] = r
	}
	return all
}

// noteEdits requests a restore for each route that differs from those before. mu is held.
func (s *Session) noteEdits(before, now []routeState) {
	s.subs.restored = s.restoredFilters(before, now)
	earlier, present := byID(before), byID(now)
	filters, outputs := map[string]bool{}, map[string]bool{}
	removed := map[string]routeState{} // by filter
	for _, r := range before {
		filters[r.Filter], outputs[r.Output] = true, true
		if _, stays := present[r.ID]; !stays {
			removed[r.Filter] = r
		}
	}
	for i, r := range now {
		was, existed := earlier[r.ID]
		if !existed {
			was = removed[r.Filter] // it may have been renamed
		}
		now[i].Left = was.Left
		if was.Settings.Target != r.Settings.Target && was.Settings.Target != "" {
			now[i].Left = append([]string{was.Settings.Target}, was.Left[:min(len(was.Left), maxLeft-1)]...)
			// A session's new address is that of the same broker, or of one that has no session for it, which
			// causes its own restore. Only a broker that it returns to can lack values unnoticed.
			if was.Session == r.Session && !slices.Contains(was.Left, r.Settings.Target) {
				was.Settings.Alias = r.Settings.Target
			}
		}
		getsNone := filters[r.Filter] || s.subs.unwanted[r.Filter] || s.subs.restored[r.Filter]
		// To a target that does not retain, an edited route would only repeat old messages.
		needsRetained := r.retains || !existed
		editedAgain := s.restores.wanted[r.ID].edited() && was.Output != r.Output
		if editedAgain || (getsNone && needsRetained && !outputs[r.Output]) {
			s.restores.requestEdit(r.ID, was.Settings)
		}
	}
	s.subs.states = now
}

// ForgetRestores cancels the restores that were requested up to the given time, which another member has served.
func (s *Session) ForgetRestores(until time.Time) {
	defer s.saveRecord()
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.restores.wanted, func(_ string, r restoreRequest) bool { return !r.at.After(until) })
}
