package host

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

// bootPrefix begins each boot ID. Members of 0.9.0 use only "v2-", and take an ID without that for a
// sign of an outdated member.
const bootPrefix = "v2-d-"

// cohort connects this member to the rollout barrier.
type cohort struct {
	h       *Host
	member  *barrier.Member
	stop    context.CancelFunc
	done    sync.WaitGroup
	ended   chan error // receives the error that stopped the member
	startup startup
}

// callTimeout returns the timeout for the host's own calls to the rollout store.
func (r *Rollouts) callTimeout() time.Duration {
	if r.Timing.CallTimeout > 0 {
		return r.Timing.CallTimeout
	}
	return barrier.DefaultTiming.CallTimeout
}

// join starts the barrier member and coordinator. d is the source's document, or nil if that is
// invalid. A returning member boots its last confirmed document and then follows the committed one.
func (h *Host) join(ctx context.Context, d *document.Document) error {
	r := h.cfg.Rollouts
	memory, err := r.Slots.Load(ctx)
	if err != nil {
		return fmt.Errorf("cannot read the member's saved state: %w", err)
	}
	if memory.Confirmed.IsZero() {
		err = h.enter(ctx, d)
	} else {
		h.lookAtBaseline(ctx)
	}
	if err != nil {
		return err
	}
	timing := r.Timing
	if timing.SwapTimeout == 0 && d != nil {
		timing.SwapTimeout = d.Bridge.DrainTimeout + swapTimeout
	}
	id := barrier.MemberID(h.cfg.Process.MemberID)
	c := &cohort{h: h, ended: make(chan error, 1), startup: startup{doc: d, found: time.Now()}}
	noting := notingSlots{r.Slots, h}
	noting.note(ctx, memory.Confirmed)
	t := &trialHost{cohort: c, Slots: noting, runner: h.cfg.Runner}
	c.member, err = barrier.NewMember(ctx, barrier.MemberOptions{
		ID: id, Store: r.Store, Artefacts: r.Artefacts, Host: t, Slots: t, Timing: timing, Logger: h.cfg.Logger,
		Boot: barrier.BootID(bootPrefix + rand.Text()),
	})
	if err != nil {
		return err
	}
	coordinator := barrier.NewCoordinator(barrier.CoordinatorOptions{
		Store: r.Store, Leases: r.Leases, Holder: string(id), Lease: r.Lease, Poll: timing.Poll, CallTimeout: timing.CallTimeout, Logger: h.cfg.Logger,
	})
	// leaveCohort cancels this before the runner stops
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	c.stop = stop
	h.mu.Lock()
	h.cohort, h.phase, h.problem = c, Starting, "waiting to load the configuration that the cohort last committed"
	if h.rung = RungOf(d); !h.rung.cohort() {
		h.rung = Coordinated // until the committed document is known
	}
	h.want = d
	h.mu.Unlock()
	c.done.Go(func() { // start last: an immediate swap must overwrite the state set above
		if err := c.member.Run(running); err != nil {
			c.ended <- fmt.Errorf("another process is using this member id: %w", err)
		}
	})
	c.done.Go(func() { coordinator.Run(running) })
	return nil
}

// enter joins a new member to the cohort. It ensures that the stored roster matches d and that a
// document is committed.
func (h *Host) enter(ctx context.Context, d *document.Document) error {
	r := h.cfg.Rollouts
	call, cancel := context.WithTimeout(ctx, 5*r.callTimeout())
	defer cancel()
	row, err := r.Store.Current(call)
	if err != nil {
		return fmt.Errorf("cannot read the rollout store: %w", err)
	}
	members := make([]barrier.MemberID, len(d.Bridge.Cluster.Members))
	for i, m := range d.Bridge.Cluster.Members {
		members[i] = barrier.MemberID(m)
	}
	if row.Roster.Revision == 0 {
		// Other members may set the roster concurrently, so read it back afterwards.
		if _, err := r.Store.SetRoster(call, 0, members); err != nil && !errors.Is(err, barrier.ErrRoster) {
			return fmt.Errorf("set the cohort's roster: %w", err)
		}
		if row, err = r.Store.Current(call); err != nil {
			return fmt.Errorf("cannot read the rollout store: %w", err)
		}
	}
	if !slices.Equal(row.Roster.Members, members) {
		return fmt.Errorf("the member lists differ: cohort %s has the roster %s, and the document has %s: "+
			"if that is another bridge, give this one its own --name; otherwise, %s",
			h.cfg.Name, names(row.Roster.Members), names(members), replaceCoordinated)
	}
	return h.adopt(call, d, row)
}

func names(members []barrier.MemberID) string {
	out := make([]string, len(members))
	for i, m := range members {
		out[i] = string(m)
	}
	return strings.Join(out, ", ")
}

// leaveCohort stops participating in rollouts. The current document keeps running.
func (h *Host) leaveCohort() error {
	h.mu.Lock()
	c := h.cohort
	h.cohort, h.want = nil, nil
	h.mu.Unlock()
	if c == nil {
		return nil
	}
	c.stop()
	c.done.Wait()
	return nil
}

// Digest implements barrier.Host. An artefact is a canonically encoded document.
func (c *cohort) Digest(artefact []byte) (barrier.Digest, error) {
	return barrier.Digest(document.DigestOf(artefact)), nil
}

// Classify lets a proposer refuse a change before it starts a rollout.
func (c *cohort) Classify(_ context.Context, _ barrier.Pointer, artefact []byte) (barrier.Class, error) {
	d, err := document.Parse(artefact)
	if err != nil {
		return barrier.Class{}, err
	}
	return classify(c.h.Running(), d), nil
}

// classify returns the barrier class of the change from running to next.
func classify(running, next *document.Document) barrier.Class {
	change := document.Compare(running, next)
	if change.Class != document.Replacement {
		return barrier.Class{Name: string(document.LiveSafe)}
	}
	var why []string
	for _, f := range change.Of(document.Replacement) {
		why = append(why, f.Path+": "+f.Why)
	}
	return barrier.Class{Refused: true, Name: string(document.Replacement), Reason: strings.Join(why, "; ") + ": " + replaceCoordinated}
}

// prepare builds an artefact. onTrial reports, at the time of the swap, whether it starts a trial.
func (c *cohort) prepare(ctx context.Context, p barrier.Pointer, artefact []byte, onTrial func() bool) (barrier.Prepared, error) {
	h := c.h
	if err := h.awaitPendingSave(ctx, p); err != nil {
		return nil, err
	}
	// Classify validates proposals strictly. A committed document must still start after an
	// upgrade.
	d, _, err := document.ParseStored(artefact, h.cfg.Process)
	if err != nil {
		return nil, err
	}
	d.Version = p.Version
	h.mu.Lock()
	withheld, runs := h.history.withholds(p), d
	h.mu.Unlock()
	if withheld {
		runs = &document.Document{Version: d.Version, Bridge: d.Bridge}
	}
	h.work.Lock()
	defer h.work.Unlock()
	inner, err := h.cfg.Runner.Prepare(ctx, runs)
	if err != nil {
		return nil, err
	}
	return &prepared{h, d, inner, onTrial, withheld}, nil
}

// prepared is a document that this member has built.
type prepared struct {
	h        *Host
	doc      *document.Document
	inner    bridge.Prepared
	onTrial  func() bool
	withheld bool
}

// BuildDigest implements barrier.Prepared. It hashes the document as parsed by this binary, so
// members that interpret an artefact differently cannot commit it.
func (p *prepared) BuildDigest() string { return string(p.doc.Digest()) }

// Swap implements barrier.Prepared.
func (p *prepared) Swap(ctx context.Context) error {
	p.h.work.Lock()
	defer p.h.work.Unlock()
	if p.onTrial() {
		return p.h.swap(ctx, barrier.SwapFunc(p.inner.SwapOnTrial), p.doc, p.withheld)
	}
	return p.h.swap(ctx, p.inner, p.doc, p.withheld)
}

// Discard implements barrier.Prepared.
func (p *prepared) Discard() {
	p.h.work.Lock()
	defer p.h.work.Unlock()
	p.inner.Discard()
}

func (c *cohort) health(s bridge.Status) barrier.Health {
	running := c.h.Running()
	if running == nil {
		return barrier.Health{Detail: "the bridge is not running any configuration"}
	}
	return converged(running.Digest(), s)
}

// converged derives the member's health from the runner's status.
func converged(want document.Digest, s bridge.Status) barrier.Health {
	if s.Digest != want {
		return barrier.Health{Detail: "the running document is not the one that was last applied"}
	}
	var missing []string
	sessionOf := map[string]string{} // by problem, which its routes repeat
	for _, x := range s.Sessions {
		if !x.Converged {
			problem := fmt.Sprintf("session %s: %s", x.ID, x.Detail)
			missing = append(missing, problem)
			sessionOf[problem] = x.ID
		}
	}
	for _, x := range s.Routes {
		if id, repeated := sessionOf[x.Detail]; repeated {
			x.Detail = "waits for session " + id
		}
		if !x.Converged {
			missing = append(missing, fmt.Sprintf("route %s: %s", x.ID, x.Detail))
		}
	}
	if len(missing) > 0 {
		return barrier.Health{Detail: firstFew(missing)}
	}
	return barrier.Health{Converged: true}
}

// firstFew joins the first five problems and counts the rest.
func firstFew(problems []string) string {
	return strings.Join(plural.FirstLines(problems, 5), "; ")
}
