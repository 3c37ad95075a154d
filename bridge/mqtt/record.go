package mqtt

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/internal/retained"
	"github.com/guardyn-edge/guardyn/bridge/internal/statefile"
)

// brokerState is what a later process must know about a durable session.
type brokerState struct {
	Filters     []string `json:"filters,omitempty"` // that the broker may have, with any $share prefix
	Established bool     `json:"established,omitzero"`
	Unrestored  []string `json:"unrestored,omitempty"` // routes whose restore is unfinished
	Edited      []string `json:"edited,omitempty"`     // those of them that an edit has requested

	Routes []routeState   `json:"routes,omitempty"`
	Edits  []recordedEdit `json:"edits,omitempty"`
	Drops  dropRecord     `json:"drops,omitzero"`
}

// recordedEdit is the edit of a route whose restore is unfinished.
type recordedEdit struct {
	Route string        `json:"route"`
	Edit  retained.Edit `json:"edit"`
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

// resumeRecord takes over an earlier process's unfinished restores and its latest overflow. mu is held.
func (s *Session) resumeRecord(previous brokerState) {
	for _, id := range previous.Unrestored {
		s.restores.request(id)
	}
	for _, id := range previous.Edited { // an earlier release recorded no more than this
		s.restores.requestEdit(id, retained.Settings{})
	}
	for _, e := range previous.Edits {
		s.restores.wanted[e.Route] = restoreRequest{time.Now(), e.Edit}
	}
	if !previous.Drops.ConnectedAt.IsZero() {
		s.drops = previous.Drops
		s.loss.Note(s.drops.ReportedAt, s.drops.Report)
	}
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
		Unrestored: slices.Sorted(maps.Keys(s.restores.wanted)), Routes: s.subs.states, Drops: s.drops,
	}
	for _, id := range state.Unrestored {
		if request := s.restores.wanted[id]; request.edited() {
			state.Edits = append(state.Edits, recordedEdit{id, request.edit})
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
