package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"

	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// errNothingToDo means that the node already serves the offered artefact.
var errNothingToDo = errors.New("nothing to do")

// codeNotOnTrial is the refusal code for an activation that does not match the cohort's decision,
// such as an unexpected provisional one.
const codeNotOnTrial = "not_on_trial"

// offer is an artefact that came from the control plane.
type offer struct {
	art  *seal.Artefact
	held bool // the payload was omitted because the node has it
	// order is the cohort decision that the artefact must match. It is nil for an ordinary poll.
	order *order
}

// install verifies and compiles an artefact, writes its slot file, writes the state file, and swaps
// it in. Traffic is unaffected until the swap, and the boot configuration is unchanged until the
// state is written. A provisional activation never becomes the boot configuration. The caller sends
// the acknowledgement.
func (a *Agent) install(ctx context.Context, o offer) error {
	v, sealed, err := a.verify(o)
	if err != nil {
		return err
	}
	act := v.Activation()
	if err := o.order.allows(act); err != nil {
		return err
	}
	if err := a.admit(act); err != nil {
		return err
	}
	if err := a.fresh.allows(a, act); err != nil {
		return err
	}
	sealed.PayloadBLAKE3 = act.PayloadBLAKE3
	next := newInstalled(v, o.art.Activation, sealed)
	prepared, err := a.load(ctx, next)
	if err != nil {
		return err
	}
	if o.order != nil && o.order.begin != nil {
		o.order.begin(a.served.snapshot(), v.Snapshot())
	}
	a.noteUpdates(next)
	a.swap(ctx, next, prepared)
	a.distrust, a.returned, a.whole = false, false, false
	if a.held != nil && a.held.c == v.Candidate() {
		a.held = nil
	}
	if a.unstored == nil { // otherwise it is unknown which files the stored state names
		a.sweep()
	}
	return nil
}

// store writes i's file, and then the state that names it.
func (a *Agent) store(i *installed) error {
	if err := a.files.write(i.slot(), envelopeOf(seal.Artefact{Sealed: i.sealed, Activation: i.proof}, 0), i.sealed.Payload); err != nil {
		return &diskError{err}
	}
	if err := a.save(a.installing(i.Verified, i.slot())); err != nil {
		return err
	}
	if !i.provisional() {
		a.unstored = nil
	}
	return nil
}

func newInstalled(v *seal.Verified, proof seal.SignedActivation, sealed seal.Sealed) *installed {
	return &installed{v, proof, sealed, seal.DictionaryOf(sealed.Payload)}
}

// installing returns the state to save when v is installed from the named slot.
func (a *Agent) installing(v *seal.Verified, name string) state {
	act, next := v.Activation(), a.state
	next.Loading, next.Rebuilt = nil, false
	next.Marks = maps.Clone(a.state.Marks)
	next.Marks.Raise(v.KeyID(), act)
	if a.held != nil && a.held.c == v.Candidate() {
		next.Candidate = "" // the slot file now has the payload
	}
	if act.Kind == seal.KindProvisional {
		next.Trial = name
		return next
	}
	next.Trial = ""
	if name != next.Current {
		// Use the snapshot that is known to work as the fallback. It differs from Current if the
		// last boot had to use the previous slot.
		if a.home != nil && a.unstored == nil {
			next.Previous = a.home.slot()
		}
		next.Current = name
	}
	return next
}

// admit checks act against the high-water marks. A generation that was accepted earlier but is not
// being served, because its slot was corrupt, may be installed again.
func (a *Agent) admit(act seal.Activation) error {
	install, err := a.state.Marks.Admit(act, a.cfg.Keys)
	if err != nil {
		return err
	}
	if !install && a.served != nil {
		if s := a.served.Activation(); s.Epoch == act.Epoch && s.Generation == act.Generation {
			return errNothingToDo
		}
	}
	return nil
}

// compiled returns the compiled form of v, reusing the prepared rollout candidate if it matches. It
// returns nil if v only changes the kind of the served activation.
func (a *Agent) compiled(ctx context.Context, v *seal.Verified) (Prepared, error) {
	act := v.Activation()
	if s := a.visible(); s != nil && s.Candidate() == v.Candidate() && compareActivations(s.Activation(), act) == 0 {
		return nil, nil
	}
	if h := a.held; h != nil && h.c == v.Candidate() && h.epoch == act.Epoch && h.pointer.Generation == act.Generation {
		return h.prepared, nil
	}
	return a.prepare(ctx, v.Candidate(), act.Epoch, act.Generation)
}

// prepare compiles c. It records the attempt on disk first, so that the next process can detect a
// crash during compilation. The caller's next state write clears the record.
func (a *Agent) prepare(ctx context.Context, c *seal.Candidate, epoch, generation uint64) (Prepared, error) {
	payload := c.PayloadBLAKE3()
	begun := a.state.Loading[payload]
	if begun >= maxLoads {
		return nil, crashed(payload)
	}
	next := a.state
	next.Loading = maps.Clone(a.state.Loading)
	if next.Loading == nil || len(next.Loading) >= maxLoading {
		next.Loading = map[string]int{}
	}
	next.Loading[payload] = begun + 1
	if err := a.save(next); err != nil {
		return nil, err
	}
	p, err := a.compile(ctx, c, epoch, generation)
	if err != nil {
		// The process survived, so do not count this attempt as a crash.
		return nil, errors.Join(err, a.save(a.state.loaded(payload)))
	}
	a.state = a.state.loaded(payload)
	return p, nil
}

// compile calls Host.Prepare and converts errors and panics to a Refusal.
func (a *Agent) compile(ctx context.Context, c *seal.Candidate, epoch, generation uint64) (Prepared, error) {
	return a.guardCompile(func() (Prepared, error) { return a.cfg.Host.Prepare(ctx, c, epoch, generation) })
}

func (a *Agent) guardCompile(compile func() (Prepared, error)) (p Prepared, err error) {
	defer func() {
		if r := recover(); r != nil {
			a.log.Error("compiling a snapshot panicked", "panic", r, "stack", string(debug.Stack()))
			p, err = nil, &seal.Refusal{Code: "compile_failed", Message: fmt.Sprintf("compiling the snapshot panicked: %v", r)}
		}
	}()
	p, err = compile()
	if err != nil {
		return nil, &seal.Refusal{Code: "compile_failed", Message: err.Error()}
	}
	return p, nil
}

func crashed(payload string) error {
	return &seal.Refusal{Code: "crashed_at_load", Message: fmt.Sprintf(
		"payload %s crashed this node %d times during loading; publish another snapshot", payload[:min(16, len(payload))], maxLoads)}
}

// refusal converts an installation error to the form sent in an acknowledgement.
func refusal(err error, version uint64) *nodeproto.AckError {
	var disk *diskError
	if errors.As(err, &disk) {
		return &nodeproto.AckError{Code: nodeproto.CodeDiskFailed, Message: err.Error(), Version: version}
	}
	var r *seal.Refusal
	if errors.As(err, &r) {
		return &nodeproto.AckError{Code: r.Code, Message: r.Message, Version: version}
	}
	return &nodeproto.AckError{Code: "install_failed", Message: err.Error(), Version: version}
}
