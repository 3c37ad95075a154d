package controlplane_test

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/status"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// The reference does not predict when the queue publishes a request. It learns that from the platform,
// and checks that the request was allowed to go live, and what it did.

// begin notes the saved state before a request.
func (s *simulation) begin() {
	saved := s.savedContent()
	s.intent = request{}
	s.pending = s.live.differences(saved, modelZones)
	s.drafted = map[item]bool{}
	for _, i := range modelItems {
		s.drafted[i] = s.hasDraft(saved, i)
	}
}

// pendingIn returns what an apply of the zones writes.
func (s *simulation) pendingIn(zones []string) content {
	writes := content{}
	for i, e := range s.pending {
		if slices.Contains(zones, i.zone) {
			writes[i] = e.after
		}
	}
	return writes
}

func (s *simulation) add(r *request) {
	r.order = len(s.requests)
	s.requests = append(s.requests, r)
}

// find returns the newest request with an ID, or nil.
func (s *simulation) find(id string) *request {
	for _, r := range slices.Backward(s.requests) {
		if r.id == id {
			return r
		}
	}
	return nil
}

// requestOf returns the request of a change that the present step has made.
func (s *simulation) requestOf(c *change.Change) *request {
	var zones []string
	for _, z := range c.Zones {
		zones = append(zones, z.Name.String())
	}
	r := new(s.intent)
	switch c.Kind {
	case change.KindApply, change.KindAutomatic:
		r = &request{writes: s.pendingIn(zones)}
	case change.KindRollback:
		s.ok(s.store.Tables().Queue.LoadContent(s.t.Context(), []*change.Change{c}))
		r = &request{from: map[string]uint64{}}
		for i, content := range c.Content.Zones {
			r.from[zones[i]], r.undoes = content.From, content.Undoes
		}
	default:
		if c.Logged && !s.intent.byKey {
			r = s.requeuedRequest(c)
			break
		}
		// A step makes one such change, however often it is sent.
		if r.writes == nil && r.target == nil {
			s.failf("no request explains the %s change %s", c.Kind, c.ID)
		}
		s.intent = request{}
	}
	r.id, r.zones = c.ID, zones
	return r
}

// check brings the reference up to date, and compares the platform with it.
func (s *simulation) check() (unfinished int) {
	s.pause()
	served := s.poll()
	changes := got(s.plane.Publish().Changes.List(s.t.Context(), s.operator, publish.ChangeQuery{}, model.Page{Limit: model.MaxPage}))(s.t).Items
	slices.Reverse(changes)
	for _, c := range changes {
		if s.find(c.ID) == nil {
			s.add(s.requestOf(c.Change))
		}
		if !c.State.Final() {
			unfinished++
		}
	}
	s.followPublications(changes)
	if !maps.Equal(served, s.live) {
		s.failf("nodes serve %v, want %v", served, s.live)
	}
	for _, c := range changes {
		s.checkState(c, s.find(c.ID))
	}
	s.checkAnswers(changes)
	s.checkStatus()
	return unfinished
}

// followPublications publishes in the reference what the platform has published since the last check.
func (s *simulation) followPublications(changes []publish.ChangeView) {
	type publication struct {
		*request
		version, generation uint64
		alters              bool
	}
	var news []publication
	for _, c := range changes {
		if r := s.find(c.ID); c.State == change.Published && !r.published {
			news = append(news, publication{r, c.Version, c.Generation, c.Reason == nil || c.Reason.Code != change.CodeNoChanges})
		}
	}
	for _, r := range s.requests {
		if r.generation == 0 || r.published || r.ended {
			continue
		}
		row := got(s.store.SnapshotByVersion(s.t.Context(), r.version))(s.t)
		open := s.openRollout()
		if slices.Contains(row.Generations, r.generation) {
			news = append(news, publication{r, r.version, r.generation, true})
		} else if open == nil || open.Generation != r.generation {
			r.ended = true
		}
	}
	// A change that alters nothing has the generation of the publication before it.
	slices.SortStableFunc(news, func(a, b publication) int {
		rank := map[bool]int{true: 0, false: 1}
		return cmp.Or(cmp.Compare(a.generation, b.generation), cmp.Compare(rank[a.alters], rank[b.alters]), cmp.Compare(a.order, b.order))
	})
	for _, p := range news {
		if p.barred != "" && !maps.Equal(s.result(p.request), s.live) {
			s.failf("%s was published in v%d, although %s", p.id, p.version, p.barred)
		}
		s.logf("  %s is published in v%d", p.id, p.version)
		s.publish(p.request, p.version)
		s.release(p.request)
		s.checkNotRepublished(p.request)
		if !p.alters { // another change of its batch has cancelled it out
			p.edits = nil
		}
	}
}

// checkState checks what is shown of a change.
func (s *simulation) checkState(c publish.ChangeView, r *request) {
	if r.published && (c.State != change.Published || c.Version != r.version) {
		s.failf("%s was published in v%d, and is now %s in v%d", c.ID, r.version, c.State, c.Version)
	}
	whole, gone := s.standing(r)
	switch {
	case whole > 0 && c.Undone:
		s.failf("%s is shown as undone, but nodes serve it", c.ID)
	case r.undone && gone > 0 && gone == len(r.edits) && !c.Undone:
		s.failf("%s is not shown as undone", c.ID)
	case c.State != change.Failed || r.ended:
		return
	}
	r.ended = true
	s.logf("  %s fails: %v", c.ID, c.Reason)
	for i, value := range r.writes {
		// Only a pipeline's deletion can repeat a value that was rolled back, because all others are new.
		mayRepeat := !r.saves || (value == "" && !r.byKey)
		hasDraft := s.drafted[i] || s.hasDraft(s.savedContent(), i)
		if (c.Reason.Code == change.CodeRolledBack && !mayRepeat) || (c.Reason.Code == change.CodeDraft && !hasDraft) {
			s.failf("%s cannot be set to %q: %v", i, value, c.Reason)
		}
	}
}

// checkStatus checks that each workspace is told whether nodes serve what it has saved.
func (s *simulation) checkStatus() {
	saved := s.savedContent()
	for _, name := range modelZones {
		st := got(s.plane.Status().ZoneStatus(s.t.Context(), s.tenants[name].person, name))(s.t)
		differs := len(s.live.differences(saved, []string{name})) > 0
		if st.HasUnpublishedChanges != differs || (differs && st.Message == status.MessagePublished) {
			s.failf("%s has %v saved and %v served, but its status is %q", name, saved, s.live, st.Message)
		}
	}
}

// drain confirms trials until the queue is empty.
func (s *simulation) drain() {
	for round := 0; s.check() > 0 || s.openRollout() != nil; round++ {
		switch {
		case round == 50:
			s.failf("the queue does not drain")
		case s.openRollout() == nil: // a workspace waits after failed rollouts
			wait.Sleep(s.t.Context(), 30*time.Second)
		}
		s.confirmTrial()
		s.begin()
	}
}

// finish checks that, whatever has happened, each item without a draft takes a new value at the first
// request.
func (s *simulation) finish() {
	s.begin()
	if s.frozen {
		s.toggleFreeze(choice{})
	}
	if s.trials {
		s.toggleTrials(choice{})
	}
	s.drain()
	for i, p := range s.promises {
		s.failf("the update of %s to %q was never published", i, p.value)
	}
	for n, i := range modelItems {
		s.begin()
		if s.drafted[i] {
			continue
		}
		value := s.newValue()
		s.logf("finally, %s is set to %q", i, value)
		if byKey := i.name != listName && (n+s.values)%3 == 0; byKey {
			s.sendUpdate(i, value)
		} else {
			s.must("setting "+i.String(), s.sendSet(s.tenants[i.zone].pipeline, i, value))
		}
		s.drain()
		if s.live[i] != value {
			s.failf("%s has no draft, but was not set to %q", i, value)
		}
	}
}
