package function

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/experimental"
	"github.com/tetratelabs/wazero/sys"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

const (
	// prefetch is the number of request body bytes read before acquiring a call slot.
	prefetch = 64 << 10
	// maxStderr is the number of bytes of standard error retained.
	maxStderr = 4 << 10
	// attendAfter is how long a call runs before it starts watching for client disconnection.
	attendAfter = 10 * time.Millisecond
	// stackShare is the memory charged for a call's stack, in addition to its linear memory.
	stackShare = 256 << 10
)

// call is a function invocation in progress. It also serves as the instance's context.
type call struct {
	context.Context // request context with the call's deadline
	cancel          context.CancelFunc

	f        *Function
	owner    fair.Owner
	begun    time.Time
	deadline time.Time
	turn     turn
	memory   linear

	environ  []byte   // NUL-terminated variables
	offsets  []uint32 // start of each variable in environ
	body     io.Reader
	first    []byte // prefetched body bytes
	bodyErr  error
	stdin    bool // body has not reached EOF
	stop     func()
	stopping *time.Timer   // interrupts body reads at the deadline
	stopped  chan struct{} // closed after the interrupt

	out    []byte
	stderr []byte
	random int   // random bytes supplied so far
	work   int   // host work since the last yield, in instructions
	held   int64 // reserved bytes, excluding linear memory

	attend func() // set to nil once called

	ended Kind // why the host aborted the call, or Answered
}

// Value implements context.Context. It returns c for callKey and nil for any other key.
func (c *call) Value(key any) any {
	if _, ok := key.(callKey); ok {
		return c
	}
	return nil // hide the request's context values
}

type callKey struct{}

// callOf finds the call in the context of a host function.
func callOf(ctx context.Context) *call {
	if c, ok := ctx.(*call); ok {
		return c
	}
	return ctx.Value(callKey{}).(*call)
}

// Call runs the function in a new instance to handle r. Errors are of type *Error. The caller owns
// the response and must close it.
func (f *Function) Call(ctx context.Context, r *Request) (*Response, error) {
	begun := time.Now()
	c := &call{f: f, owner: r.Owner, begun: begun, deadline: begun.Add(f.timeout), body: r.Body, stop: r.Interrupt, stdin: r.Body != nil, attend: r.Attend}
	c.Context, c.cancel = context.WithDeadline(ctx, c.deadline)
	defer c.cancel()
	c.turn.light, c.turn.long, c.turn.owner = &f.state.light, &f.state.long, c.owner
	resp, failed := c.answer(r)
	if c.stopping != nil && !c.stopping.Stop() {
		<-c.stopped
	}
	runtime.KeepAlive(f.program)
	kind, u := Answered, Usage{Time: time.Since(begun), Memory: c.memory.size, Output: len(c.out), Stderr: c.stderr}
	if failed != nil {
		kind, failed.Usage = failed.Kind, u
	}
	f.state.counts.add(kind, u.Time, u.Memory)
	f.engine.counts.calls.add(kind, u.Time, u.Memory)
	if failed != nil {
		c.letGo()
		return nil, failed
	}
	resp.Usage, resp.release = u, c.letGo
	return resp, nil
}

func (c *call) fail(k Kind, format string, args ...any) *Error {
	return &Error{Kind: k, Function: c.f.name, Reason: fmt.Sprintf(format, args...), Cause: c.bodyErr}
}

func (c *call) answer(r *Request) (*Response, *Error) {
	e := c.f.engine
	if err := c.readAhead(); err != nil {
		return nil, err
	}
	c.environ, c.offsets = appendEnvironment(c.environ, c.f.environment, r)
	charged, ok := e.admission.enter(&c.f.state.place, c.owner, c.waits)
	if !ok {
		return nil, c.over("too many concurrent calls")
	}
	defer e.admission.leave(&c.f.state.place, charged)
	if !e.processors.take(&c.turn, c.waits) {
		e.processors.give(&c.turn)
		return nil, c.over("timed out waiting for a processor to run the function")
	}
	failed := c.run()
	e.processors.give(&c.turn)
	if failed != nil {
		return nil, failed
	}
	resp, err := parseAnswer(c.out)
	if err != nil {
		return nil, c.fail(BadAnswer, "%v", err)
	}
	return resp, nil
}

// waits starts watching for client disconnection and returns c.Done(). Call it before blocking.
func (c *call) waits() <-chan struct{} {
	if c.attend != nil {
		c.attend()
		c.attend = nil
	}
	return c.Done()
}

// hold reserves n more bytes. It returns false if the engine's memory limit is reached.
func (c *call) hold(n int) bool {
	if !c.f.engine.memories.used.Take(c.owner, int64(n)) {
		return false
	}
	c.held += int64(n)
	return true
}

// letGo releases the bytes reserved by hold.
func (c *call) letGo() {
	c.f.engine.memories.used.Release(c.owner, c.held)
	c.held = 0
}

// over returns the error for a failed wait: Left if the client disconnected, and Busy otherwise.
func (c *call) over(what string) *Error {
	if err := c.Err(); errors.Is(err, context.Canceled) {
		return c.fail(Left, "the client disconnected")
	}
	return c.fail(Busy, "%s", what)
}

// readAhead buffers up to prefetch bytes of the body, so that a slow client does not occupy a call
// slot.
func (c *call) readAhead() *Error {
	if !c.stdin {
		return nil
	}
	c.watchBody()
	buf := make([]byte, 0, 512)
	for len(buf) < prefetch {
		if len(buf) == cap(buf) {
			if !c.hold(cap(buf)) {
				return c.fail(Busy, "the node's memory limit for functions was reached")
			}
			buf = append(make([]byte, 0, 2*cap(buf)), buf...)
		}
		n, err := c.body.Read(buf[len(buf):min(cap(buf), prefetch)])
		buf = buf[:len(buf)+n]
		if err == io.EOF {
			c.stdin = false
			break
		}
		if err != nil {
			return c.bodyFailed(err)
		}
	}
	c.first = buf
	return nil
}

// watchBody arranges for body reads to be interrupted at the deadline.
func (c *call) watchBody() {
	if c.stopping == nil && c.stop != nil {
		c.stopped = make(chan struct{})
		c.stopping = time.AfterFunc(time.Until(c.deadline), func() {
			defer close(c.stopped)
			c.stop()
		})
	}
}

func (c *call) bodyFailed(err error) *Error {
	c.bodyErr = err
	if c.late() {
		return c.fail(TimeOver, "the request body did not arrive within the timeout of %s", c.f.timeout)
	}
	return c.fail(BodyFailed, "%v", err)
}

func (c *call) late() bool { return !time.Now().Before(c.deadline) }

// run instantiates the module and runs it to completion.
func (c *call) run() *Error {
	e, p := c.f.engine, c.f.program
	if !e.memories.used.Take(c.owner, stackShare) {
		return c.fail(Busy, "the node's memory limit for functions was reached")
	}
	defer e.memories.used.Release(c.owner, stackShare)
	var ctx context.Context = c
	if p.most > 0 {
		if ok, err := e.memories.instance(&c.memory, c.owner, p.least, c.f.memory); err != nil {
			return c.fail(Busy, "%v", err)
		} else if !ok {
			return c.fail(Busy, "the node's memory limit for functions was reached")
		}
		defer c.memory.Free()
		ctx = experimental.WithMemoryAllocator(c, &c.memory)
	}
	m, err := e.runtime.InstantiateModule(ctx, p.compiled, instanceConfig)
	if err == nil {
		_, err = m.ExportedFunction("_start").Call(c)
		_ = m.Close(c) // memory is its only resource
	}
	return c.outcome(err)
}

// instanceConfig creates anonymous instances without running _start. The random source is unused,
// because instances do not use wazero's WASI. It is set because seeding the default source would
// dominate instantiation time.
var instanceConfig = wazero.NewModuleConfig().WithName("").WithStartFunctions().WithRandSource(http.NoBody)

// outcome converts the instance's exit error to an *Error, or nil on success.
func (c *call) outcome(err error) *Error {
	var exit *sys.ExitError
	switch {
	case c.bodyErr != nil:
		return c.bodyFailed(c.bodyErr)
	case c.ended == TimeOver:
		return c.fail(TimeOver, "exceeded the timeout of %s", c.f.timeout)
	case c.ended == OutputOver:
		return c.fail(OutputOver, "exceeded the output limit of %d bytes", c.f.output)
	case c.ended == StackOver:
		return c.fail(StackOver, "stack overflow")
	case c.ended == Busy:
		return c.fail(Busy, "cannot buffer output: the node's memory limit for functions was reached")
	case c.ended == Left:
		return c.fail(Left, "the client disconnected")
	case err == nil:
		return nil
	case c.memory.refused:
		return c.fail(MemoryOver, "ran out of memory at %d KiB", c.memory.size>>10)
	case errors.As(err, &exit) && exit.ExitCode() == 0:
		return nil
	case errors.As(err, &exit):
		return c.fail(Exited, "exited with status %d", exit.ExitCode())
	}
	text := err.Error()
	if errors.As(err, new(runtime.Error)) {
		c.f.engine.config.Logger.Error("internal error while running a function", "function", c.f.name, "error", text)
		text, _, _ = strings.Cut(text, "\n")
	}
	return c.fail(Trapped, "%s", strings.TrimPrefix(text, "wasm error: "))
}

// end aborts the instance by panicking. It must be called from a host function.
func (c *call) end(k Kind) {
	c.ended = k
	panic(sys.NewExitError(1))
}

// check aborts the call if its deadline has passed or its client has disconnected.
func (c *call) check(now time.Time) {
	if !now.Before(c.deadline) {
		c.end(TimeOver)
	}
	if c.Err() != nil {
		c.expired()
	}
}

// expired aborts a call whose context is done.
func (c *call) expired() {
	if errors.Is(c.Err(), context.Canceled) {
		c.end(Left)
	}
	c.end(TimeOver)
}

// compute is called periodically by a running instance to check its deadline and yield the
// processor.
func (c *call) compute() {
	now := time.Now()
	c.check(now)
	if c.attend != nil && now.Sub(c.begun) > attendAfter {
		c.waits()
	}
	if !c.f.engine.processors.pass(&c.turn, now, c.waits) {
		c.expired()
	}
	runtime.Gosched()
}

// wait releases the processor while f blocks.
func (c *call) wait(f func()) {
	p := c.f.engine.processors
	p.give(&c.turn)
	f()
	if !p.take(&c.turn, c.waits) {
		c.expired()
	}
	c.check(time.Now())
}
