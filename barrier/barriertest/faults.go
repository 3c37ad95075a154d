package barriertest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
)

// ErrFault is returned for an injected failure. Like a network error, it does not show whether the
// call took effect.
var ErrFault = errors.New("injected fault")

// Fault is a failure injected into one call.
type Fault int

// Available faults.
const (
	None    Fault = iota
	Lost          // the call returns ErrFault without reaching the store
	Applied       // the call takes effect but returns ErrFault
	Slow          // the call waits for another in-flight call, if there is one
)

// Faults chooses the failures that [Faulty] injects. The zero value injects none until Next or Hold
// is called. It is safe for concurrent use, and several Handles may share one.
type Faults struct {
	mu     sync.Mutex
	script map[string][]Fault
	held   map[string][]*Held
	random *rand.Rand

	moving int           // in-flight calls that are not delayed
	slow   int           // delayed calls
	ended  chan struct{} // closed and reset when an in-flight call finishes
}

// Seeded returns Faults that choose None, Lost, Applied or Slow with equal probability. For a
// single goroutine, the same seed gives the same sequence.
func Seeded(seed uint64) *Faults { return &Faults{random: rand.New(rand.NewPCG(seed, 0))} }

// Next queues faults for the next calls to the named method, such as "Commit". They take precedence
// over random faults.
func (f *Faults) Next(method string, faults ...Fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.script == nil {
		f.script = map[string][]Fault{}
	}
	f.script[method] = append(f.script[method], faults...)
}

// Hold blocks the next call to method before it reaches the store, until [Held.Let] is called.
func (f *Faults) Hold(method string) *Held {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.held == nil {
		f.held = map[string][]*Held{}
	}
	h := &Held{arrived: make(chan struct{}), done: make(chan struct{})}
	f.held[method] = append(f.held[method], h)
	return h
}

// Held is a delayed call. It can still reach the store after its caller's context has ended.
type Held struct {
	arrived chan struct{} // closed when the call has been made
	call    func()        // set before arrived closes
	done    chan struct{} // closed when the store has responded
}

// Arrived returns a channel that closes when the call has been made and is blocked.
func (h *Held) Arrived() <-chan struct{} { return h.arrived }

// Let waits for the call to be made, delivers it to the store and waits for the response. Call it
// only once.
func (h *Held) Let() {
	<-h.arrived
	h.call()
	close(h.done)
}

// take returns the fault or hold for the next call to method.
func (f *Faults) take(method string) (Fault, *Held) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if hs := f.held[method]; len(hs) > 0 {
		f.held[method] = hs[1:]
		return None, hs[0]
	}
	if fs := f.script[method]; len(fs) > 0 {
		f.script[method] = fs[1:]
		return fs[0], nil
	}
	if f.random != nil {
		return Fault(f.random.IntN(4)), nil
	}
	return None, nil
}

// through makes one call with fault injection.
func through[T any](ctx context.Context, f *Faults, method string, call func(context.Context) (T, error)) (T, error) {
	var none T
	fault, held := f.take(method)
	if held != nil {
		var (
			v   T
			err error
		)
		held.call = func() { v, err = call(context.WithoutCancel(ctx)) }
		close(held.arrived)
		select {
		case <-held.done:
			return v, err
		case <-ctx.Done():
			return none, ctx.Err()
		}
	}
	switch fault {
	case Lost:
		return none, fmt.Errorf("%s: %w: lost", method, ErrFault)
	case Slow:
		f.wait(ctx)
	}
	f.begin()
	defer f.end()
	v, err := call(ctx)
	if fault == Applied {
		return none, fmt.Errorf("%s: %w: the response was lost", method, ErrFault)
	}
	return v, err
}

// waiting returns the number of calls delayed by Slow.
func (f *Faults) waiting() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.slow
}

// does is like through, for calls that return only an error.
func does(ctx context.Context, f *Faults, method string, call func(context.Context) error) error {
	_, err := through(ctx, f, method, func(ctx context.Context) (struct{}, error) { return struct{}{}, call(ctx) })
	return err
}

func (f *Faults) begin() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.moving++
}

func (f *Faults) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.moving--
	if f.ended != nil {
		close(f.ended)
		f.ended = nil
	}
}

// wait blocks until an in-flight call finishes, if there is one. Delayed calls do not count as in
// flight, so they cannot deadlock.
func (f *Faults) wait(ctx context.Context) {
	f.mu.Lock()
	if f.moving == 0 {
		f.mu.Unlock()
		return
	}
	if f.ended == nil {
		f.ended = make(chan struct{})
	}
	ended := f.ended
	f.slow++
	f.mu.Unlock()
	select {
	case <-ended:
	case <-ctx.Done():
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.slow--
}
