package host

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
)

// Outcome is the latest known result of saving a document.
type Outcome struct {
	Version uint64          `json:"version"`
	Digest  document.Digest `json:"digest,omitzero"`
	// Verb is the member's action or decision, such as "reload", "activate", "stand", "underway",
	// "refused" or "waits".
	Verb    string           `json:"verb"`
	Reason  string           `json:"reason,omitzero"`
	Rollout *barrier.Ref     `json:"rollout,omitzero"`
	Change  *document.Change `json:"change,omitzero"` // relative to the previously running document
	// Findings holds what a standalone bridge found before it applied the document.
	Findings *bridge.Findings `json:"findings,omitzero"`
	// Repeated means that an undo has changed nothing, because another has just had this outcome.
	Repeated bool `json:"repeated,omitzero"`
	// Dropped means that an undo has only dropped a document that had not become final.
	Dropped bool `json:"dropped,omitzero"`
}

// Refused reports whether the member will not apply the document although it was saved.
func (o Outcome) Refused() bool {
	return o.Verb == string(rejected) || o.Verb == string(refuse) || o.Verb == string(reload) && o.Reason != ""
}

// PutOptions sets the preconditions for Put. Exactly one of IfVersion and Create must be set.
type PutOptions struct {
	IfVersion *uint64 // expected version of the document that Current returns
	Create    bool    // save only if no document exists
	// ForReplacement allows saving a change that cannot be applied live, for use by a replacement
	// cohort.
	ForReplacement bool
	// Accept lists the IDs of findings that must not stop this change, as Status.Acceptable has them.
	Accept document.List
}

// RefusedError reports that a valid document was not saved because the bridge cannot apply it while
// running.
type RefusedError struct {
	Reason string
	Change document.Change
	// Acceptable lists the IDs of the findings in Reason, for PutOptions.Accept.
	Acceptable []string
}

func (e *RefusedError) Error() string { return e.Reason }

// Put saves a document to this member's source and waits for the outcome. If ctx ends first, it
// returns the outcome known so far.
//
// The document must be valid. Unless o.ForReplacement is set, a running bridge must be able to
// apply it live, and a standalone bridge must be able to build it and find no harm to its recent
// messages. Errors include *document.Error, *RefusedError,
// *barrier.OpenError, source.ErrVersion, source.ErrMissing and source.ErrExists.
func (h *Host) Put(ctx context.Context, body []byte, o PutOptions) (Outcome, error) {
	if (o.IfVersion == nil) != o.Create {
		return Outcome{}, fmt.Errorf("bridge: set exactly one of PutOptions.IfVersion and PutOptions.Create")
	}
	parse := func(b []byte) (*document.Document, error) { return document.ParseFor(b, h.cfg.Process) }
	if o.ForReplacement {
		parse = document.Parse // the replacement processes may have other settings
	}
	d, err := parse(body)
	if err != nil {
		return Outcome{}, err
	}
	return h.put(ctx, body, d, o, false)
}

// put is Put for a body that has been parsed into d. No replay refuses an undo, because that would
// delay a repair, and an undo cannot accept a finding.
func (h *Host) put(ctx context.Context, body []byte, d *document.Document, o PutOptions, undo bool) (Outcome, error) {
	accepted, err := impact.NewSet(d, o.Accept.Values())
	if err != nil {
		return Outcome{}, &RefusedError{Reason: err.Error()}
	}
	running := h.Running()
	var change *document.Change
	if running != nil {
		c := document.Compare(running, d)
		change = &c
		if !o.ForReplacement {
			if err := h.admit(ctx, running, d, c); err != nil {
				return Outcome{}, err
			}
		}
	}
	reloads := RungOf(running) == Standalone && change.Class != document.NoChange && !o.ForReplacement
	if reloads && !undo {
		if refused := h.replay(ctx, d, accepted); refused != nil {
			refused.Change = *change
			return Outcome{}, refused
		}
	}
	admitted := &admission{d.Digest(), accepted}
	if reloads {
		h.admitted.Store(admitted)
	}
	rollsOut := RungOf(running).cohort() && change.Class == document.LiveSafe && !o.Create
	// No member proposes a text in a shared source if it would only make the running sessions durable.
	onlyMakesDurable := rollsOut && h.cfg.Source.Shared() && d.FormerDigest() == running.Digest()
	if onlyMakesDurable || (rollsOut && accepted != "") {
		if err := h.rollOut(ctx, body, d, *o.IfVersion, accepted); err != nil {
			return Outcome{}, err
		}
		return h.outcomeOf(ctx, d.Version, d, change), nil
	}
	saved, err := h.save(ctx, body, o)
	if err != nil {
		h.admitted.CompareAndSwap(admitted, nil)
		return Outcome{}, err
	}
	return h.outcomeOf(ctx, saved.Version, d, change), nil
}

// outcomeOf waits for the outcome of d, which has just been saved.
func (h *Host) outcomeOf(ctx context.Context, version uint64, d *document.Document, change *document.Change) Outcome {
	h.observer.Nudge()
	out := h.outcomes.of(ctx, version)
	out.Digest, out.Change = d.Digest(), change
	// An undo can restore a text that omits clean_start, with its clean sessions. The member then
	// refuses to make them durable, but the undo has succeeded.
	if running := h.Running(); out.Refused() && running != nil && document.Same(running, d) {
		out.Verb, out.Reason = string(inStep), ""
	}
	if c := h.checked.Load(); c != nil && c.digest == out.Digest && out.Verb == string(reload) {
		out.Findings = &c.Findings
	}
	return out
}

// admit returns an error if the change cannot be applied to the running bridge.
func (h *Host) admit(ctx context.Context, running, d *document.Document, c document.Change) error {
	h.mu.Lock()
	rung, cohort := h.rung, h.cohort
	h.mu.Unlock()
	switch {
	case c.Class == document.NoChange:
		return nil
	case rung == Refuse, rung == Standalone && d.Bridge.Mode != document.Standalone:
		return &RefusedError{Reason: h.whyRefused(d), Change: c}
	case rung == Standalone:
		h.work.Lock()
		defer h.work.Unlock()
		building, cancel := context.WithTimeout(ctx, prepareTimeout)
		defer cancel()
		p, err := h.cfg.Runner.Prepare(building, d)
		if err != nil {
			return &RefusedError{Reason: fmt.Sprintf("the document cannot be built: %v", err), Change: c}
		}
		p.Discard()
		return nil
	case cohort == nil:
		return nil
	}
	if class := classify(running, d); class.Refused {
		return &RefusedError{Reason: class.Name + ": " + class.Reason, Change: c}
	}
	r := h.cfg.Rollouts
	call, cancel := context.WithTimeout(ctx, r.callTimeout())
	defer cancel()
	view, err := r.Store.Look(call, barrier.MemberID(h.cfg.Process.MemberID))
	if err != nil {
		return fmt.Errorf("cannot read the rollout store: %w", err)
	}
	if ro := view.Rollout; ro != nil && ro.Open() {
		return &barrier.OpenError{Rollout: *ro}
	}
	if makes, _ := document.MakesDurable(running, d); makes {
		return h.requireUpgraded(call, running, c)
	}
	return nil
}

// requireUpgraded refuses a change if a member runs release 0.9.0. That member would vote against durable
// sessions. With a shared source, it would then roll out the failed text itself, with clean ones.
func (h *Host) requireUpgraded(ctx context.Context, running *document.Document, c document.Change) error {
	for _, member := range running.Bridge.Cluster.Members {
		view, err := h.cfg.Rollouts.Store.Look(ctx, barrier.MemberID(member))
		if err != nil {
			return storeUnreadable(err)
		}
		if boot := string(view.Registration.Boot); boot != "" && !strings.HasPrefix(boot, bootPrefix) {
			return &RefusedError{Change: c, Reason: fmt.Sprintf("member %s runs an earlier release, which cannot make a session durable: "+
				"upgrade it first, or set clean_start: true on each MQTT session that omits it", member)}
		}
	}
	return nil
}

// outcomes broadcasts the latest Outcome to waiting Put calls.
type outcomes struct {
	mu   sync.Mutex
	last Outcome
	next chan struct{} // closed when last changes
}

func (o *outcomes) init() { o.next = make(chan struct{}) }

func (o *outcomes) tell(out Outcome) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.last = out
	close(o.next)
	o.next = make(chan struct{})
}

// of waits until version has an outcome other than waiting, or is superseded. If ctx ends first, it
// returns the latest known outcome.
func (o *outcomes) of(ctx context.Context, version uint64) Outcome {
	known := Outcome{Version: version, Verb: string(waiting), Reason: "this member has not processed the document yet"}
	for {
		o.mu.Lock()
		last, next := o.last, o.next
		o.mu.Unlock()
		if last.Version == version {
			if known = last; known.Verb != string(waiting) {
				return known
			}
		} else if last.Version > version {
			return Outcome{Version: version, Verb: string(behind), Reason: fmt.Sprintf("superseded by version %d", last.Version)}
		}
		select {
		case <-next:
		case <-ctx.Done():
			return known
		}
	}
}
