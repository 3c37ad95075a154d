package fleettest_test

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

var reviewSeeds = flag.Int("review-seeds", 1, "the number of seeds of TestReviewOfConcurrentWork")

// editedValue matches the text of an edit, which names its author and is never used twice.
var editedValue = regexp.MustCompile(`by-[a-z]+-\d+`)

// teamwork records what people were told in each round, and compares it with the published versions.
type teamwork struct {
	team
	mu    sync.Mutex
	edits int
	done  map[string]int // successful actions, by kind

	// These are sets of values.
	served, reviewed, rejected map[string]bool
	// requested holds the values of this round's new requests. Nil stands for any value.
	requested [][]string
	known     map[string]bool // IDs of requests
	version   uint64          // the last one that was checked
}

func TestReviewOfConcurrentWork(t *testing.T) {
	for seed := range uint64(*reviewSeeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			onEachDatabase(t, func(t *testing.T, database rig.Option) {
				w := &teamwork{
					team: startTeam(t, database), done: map[string]int{},
					served: map[string]bool{}, reviewed: map[string]bool{}, rejected: map[string]bool{}, known: map[string]bool{},
				}
				w.run(rand.New(rand.NewPCG(seed, 0)))
			})
		})
	}
}

func (w *teamwork) run(random *rand.Rand) {
	w.version = w.liveNumber()
	for round := range 60 {
		var all sync.WaitGroup
		for _, p := range []person{w.ann, w.bob, w.eve, w.operator} {
			own := rand.New(rand.NewPCG(random.Uint64(), 0))
			all.Go(func() { w.act(p, own) })
		}
		if round%3 == 0 {
			w.dhcp.want("NOERROR", fmt.Sprintf("add host%d TXT lease", round))
		}
		all.Wait()
		w.checkVersions()
		if round%15 == 14 {
			w.exchangeReviews(round)
		}
	}
	w.t.Log(w.done)
	for _, action := range []string{"edit", "request", "reject", "publish", "exchange"} {
		if w.done[action] == 0 {
			w.t.Errorf("no %s has succeeded", action)
		}
	}
}

func (w *teamwork) act(p person, random *rand.Rand) {
	ctx := w.t.Context()
	mayEdit, mayPublish := p.name != "olga", p.name != "eve"
	switch n := random.IntN(20); {
	case n < 8 && mayEdit, n > 11 && !mayPublish:
		owner := p.name
		if p.name == "eve" { // she also edits the records of others
			owner = []string{"ann", "bob", "eve", "eve"}[random.IntN(4)]
		}
		w.edit(p, fmt.Sprint(owner, random.IntN(3)))
		if n%3 > 0 {
			w.ask(p)
		}
	case n < 10 && mayEdit:
		w.ask(p)
	case n == 10 && mayEdit:
		preview, err := p.api.Discard(ctx, w.zone, client.DiscardRequest{DryRun: true})
		if err == nil { // the fingerprint accepts the loss of the others' edits
			_, err = p.api.Discard(ctx, w.zone, client.DiscardRequest{IfFingerprint: preview.Fingerprint})
		}
		w.record("discard", err, nil)
	case n < 8: // the operator's routine work is no review
		w.edit(p, "routine")
		_, err := p.api.Apply(ctx, client.ApplyRequest{AcceptDisruption: true})
		w.record("routine apply", err, nil)
	case n < 12:
		last, err := p.api.Undo(ctx, client.UndoRequest{DryRun: true})
		if err == nil {
			_, err = p.api.Undo(ctx, client.UndoRequest{Change: last.Target.ID})
		}
		w.record("undo", err, nil)
	case n < 15:
		plan, err := p.api.Plan(ctx, client.PlanOptions{Scope: w.scope()})
		if w.record("plan", err, nil) {
			w.publishHash(p, plan.PlanHash)
		}
	default:
		w.answer(p, random)
	}
}

func (w *teamwork) scope() *client.Scope { return &client.Scope{Zones: []string{w.zone}} }

// record reports whether an action has succeeded, and then calls note. Others may be in its way.
func (w *teamwork) record(action string, err error, note func()) bool {
	if err != nil {
		if refusal, ok := errors.AsType[*client.Error](err); !ok || refusal.Status >= http.StatusInternalServerError {
			w.t.Errorf("%s: %v", action, err)
		}
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.done[action]++
	if note != nil {
		note()
	}
	return true
}

// edit adds a record, so that its set keeps the earlier edits of others.
func (w *teamwork) edit(p person, name string) (value string) {
	w.mu.Lock()
	w.edits++
	value = fmt.Sprintf("by-%s-%d", p.name, w.edits)
	w.mu.Unlock()
	_, err := p.api.AddRecord(w.t.Context(), p.zone, client.RecordEdit{Name: name, Type: "TXT", Content: value})
	w.record("edit", err, nil)
	return value
}

// shown returns the values in the plan with a hash, or nil if it has changed.
func (w *teamwork) shown(hash string) (values []string) {
	res, err := w.API.Apply(w.t.Context(), client.ApplyRequest{DryRun: true, Queue: true, Scope: w.scope(), ExpectedContentHash: hash})
	if !w.record("plan", err, nil) {
		return nil
	}
	return editedValue.FindAllString(fmt.Sprint(res.Plan.Zones), -1)
}

func (w *teamwork) ask(p person) *client.Review {
	r, err := p.api.RequestReview(w.t.Context(), w.zone, client.NewReview{})
	var values []string
	if err == nil {
		values = w.shown(r.PlanHash)
	}
	w.record("request", err, func() {
		if !w.known[r.ID] {
			w.requested = append(w.requested, values)
		}
		w.known[r.ID] = true
	})
	return r
}

// answer publishes or rejects an open request, which may be p's own.
func (w *teamwork) answer(p person, random *rand.Rand) {
	page, err := p.api.Reviews(w.t.Context(), client.PageOptions{})
	if !w.record("list", err, nil) {
		return
	}
	open := slices.DeleteFunc(page.Items, func(r client.Review) bool { return r.State != client.ReviewOpen || r.Kind != client.ReviewOfPlan })
	if len(open) == 0 {
		return
	}
	r := open[random.IntN(len(open))]
	if random.IntN(5) < 2 {
		w.publishHash(p, r.PlanHash)
		return
	}
	values := w.shown(r.PlanHash)
	_, err = p.api.RejectReview(w.t.Context(), r.ID, client.ReviewRejection{})
	w.record("reject", err, func() {
		for _, v := range values {
			w.rejected[v] = true
		}
	})
}

func (w *teamwork) publishHash(p person, hash string) {
	values := w.shown(hash)
	if values == nil {
		return
	}
	_, err := p.api.Apply(w.t.Context(), client.ApplyRequest{Safe: true, Scope: w.scope(), ExpectedContentHash: hash})
	w.record("publish", err, func() {
		for _, v := range values {
			w.reviewed[v] = w.reviewed[v] || !strings.Contains(v, p.name)
		}
	})
}

// checkVersions checks each value that has gone live for the first time. An undo may bring one back.
func (w *teamwork) checkVersions() {
	testwait.Eventually(w.t, "the queue to drain", func() error {
		open, err := w.API.Changes(w.t.Context(), client.ChangeOptions{Open: true})
		if err == nil && slices.ContainsFunc(open.Items, func(c client.Change) bool { return strings.Contains(c.Author, "@") }) {
			return fmt.Errorf("open changes: %+v", open.Items)
		}
		return err
	})
	for _, values := range w.requested {
		for v := range w.rejected {
			if values == nil || slices.Contains(values, v) {
				delete(w.rejected, v)
			}
		}
	}
	w.requested = nil
	for live := w.liveNumber(); w.version < live; w.version++ {
		z, err := w.ann.api.ZoneAt(w.t.Context(), w.zone, w.version+1)
		if !w.record("version", err, nil) { // a publication that loses a race has used its number
			continue
		}
		for _, v := range editedValue.FindAllString(string(z.Document), -1) {
			if !w.served[v] && (!w.reviewed[v] || w.rejected[v]) {
				w.t.Fatalf("version %d has %s (reviewed: %t, rejected: %t)", w.version+1, v, w.reviewed[v], w.rejected[v])
			}
			w.served[v] = true
		}
	}
}

// exchangeReviews has Ann and Bob publish each other's work, beside whatever else is saved.
func (w *teamwork) exchangeReviews(round int) {
	annsName, bobsName := fmt.Sprint("ann-new", round), fmt.Sprint("bob-new", round)
	var annsValue, bobsValue string
	var anns, bobs *client.Review
	work := func() {
		annsValue, bobsValue = w.edit(w.ann, annsName), w.edit(w.bob, bobsName)
		anns, bobs = w.ask(w.ann), w.ask(w.bob)
	}
	work()
	// A discard beside a publication can leave a difference without an editor. Whoever requests it may
	// come to share a record with the other, and their work is then not independent.
	if strings.Contains(anns.Summary, "bob@") || strings.Contains(bobs.Summary, "ann@") {
		w.ann.gdn(exitGood, "discard", w.zone)
		w.done["shared record"]++
		work()
	}
	var both sync.WaitGroup
	both.Go(func() { w.publishHash(w.ann, bobs.PlanHash) })
	both.Go(func() { w.publishHash(w.bob, anns.PlanHash) })
	both.Wait()
	w.checkVersions()
	w.wantReview(anns, "done")
	w.wantReview(bobs, "done")
	w.answers(annsName+"."+w.zone, dns.TypeTXT, annsValue)
	w.answers(bobsName+"."+w.zone, dns.TypeTXT, bobsValue)
	w.done["exchange"]++
}
