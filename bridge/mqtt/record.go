package mqtt

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/guardyn-edge/guardyn/bridge/internal/statefile"
)

// brokerState is what a later process must know about a durable session.
type brokerState struct {
	Filters     []string `json:"filters,omitempty"` // that the broker may have, with any $share prefix
	Established bool     `json:"established,omitzero"`
	Unrestored  []string `json:"unrestored,omitempty"` // routes whose restore is unfinished
	Edited      []string `json:"edited,omitempty"`     // those of them that an edit has requested

	Routes []routeState `json:"routes,omitempty"`
}

// loadRecord returns the state that an earlier process saved. Later calls return nothing.
func (s *Session) loadRecord() brokerState {
	s.recording.Lock()
	defer s.recording.Unlock()
	d := s.cfg.Session
	if s.record != nil || s.cfg.StateDir == "" || !d.Durable() {
		return brokerState{}
	}
	// No cohort's directory has a name with a plus sign.
	name := fmt.Sprintf("mqtt+%.12x.json", sha256.Sum256([]byte(d.URL+" "+s.clientID)))
	s.record = &statefile.File[brokerState]{Path: filepath.Join(s.cfg.StateDir, name), Log: s.cfg.Log}
	return s.record.Load()
}

// saveRecord saves the session's state if it has changed. The caller must not hold s.mu.
func (s *Session) saveRecord() {
	s.recording.Lock()
	defer s.recording.Unlock()
	if s.record == nil {
		return
	}
	s.mu.Lock()
	state := brokerState{
		Filters: slices.Collect(maps.Keys(s.subs.unwanted)), Established: s.established,
		Unrestored: slices.Sorted(maps.Keys(s.restores.wanted)), Routes: s.subs.states,
	}
	for _, id := range state.Unrestored {
		if s.restores.wanted[id].edited {
			state.Edited = append(state.Edited, id)
		}
	}
	for _, r := range s.subs.reading {
		state.Filters = append(state.Filters, wireOf(r))
	}
	s.mu.Unlock()
	slices.Sort(state.Filters)
	s.record.Save(state)
}
