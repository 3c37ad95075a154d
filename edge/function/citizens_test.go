package function

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
	"github.com/guardyn-edge/guardyn/zone"
)

// callTree is n functions of which each calls the next twice, directly or by a table: 2^n calls, and no loop.
func callTree(n int, call string) string {
	var b strings.Builder
	b.WriteString(`(memory 1) (global $sum (mut i64) (i64.const 0)) (func (export "_start") call $f0)`)
	for i := range n {
		one := fmt.Sprintf(call, i+1)
		fmt.Fprintf(&b, "(func $f%d %s %s)", i, one, one)
	}
	fmt.Fprintf(&b, "(func $f%d global.get $sum i64.const 1 i64.add global.set $sum)", n)
	if strings.Contains(call, "indirect") {
		fmt.Fprintf(&b, "(table %d funcref) (elem (i32.const 0)", n+1)
		for i := range n + 1 {
			fmt.Fprintf(&b, " $f%d", i)
		}
		b.WriteString(")")
	}
	return b.String()
}

// forever does something over and over, in a module with so many pages of memory.
func forever(pages int, do string) string {
	return fmt.Sprintf(`(memory %d) (data (i32.const 16) "\00\00\00\00\00\00\01\00") (func (export "_start") (local $i i32) loop $l %s br $l end)`, pages, do)
}

// silent is a body that does not come until it is interrupted.
type silent struct {
	first     io.Reader
	interrupt chan struct{}
}

func (s *silent) Read(p []byte) (int, error) {
	if n, err := s.first.Read(p); err == nil {
		return n, nil
	}
	<-s.interrupt
	return 0, io.ErrUnexpectedEOF
}

func withoutEnd(first string) *Request {
	return get(func(r *Request) {
		s := &silent{strings.NewReader(first), make(chan struct{})}
		r.Method, r.Body, r.Length, r.Interrupt = "POST", s, -1, func() { close(s.interrupt) }
	})
}

// badCitizens are modules that take what they can, with what ends each within its time and 16 MiB of memory.
var badCitizens = []struct {
	name, module string
	kind         Kind
	request      func() *Request
}{
	{"a loop without end", forever(1, ""), TimeOver, nil},
	{"a loop that goes through memory", forever(256, `local.get $i i32.const 1664525 i32.mul i32.const 1013904223 i32.add local.tee $i
		i32.const 16777212 i32.and i32.load drop`), TimeOver, nil},
	{"a tree of calls without a loop", callTree(60, "call $f%d"), TimeOver, nil},
	{"a tree of calls by table", callTree(60, "i32.const %d call_indirect"), TimeOver, nil},
	{"recursion without end", `(memory 1) (func $f (export "_start") call $f nop)`, StackOver, nil},
	{"recursion that waits at the bottom", `(memory 1) (func (export "_start") i32.const 10000 call $f)
		(func $f (param $n i32) local.get $n if local.get $n i32.const 1 i32.sub call $f end loop $l br $l end)`, TimeOver, nil},
	{"a start function without end", `(memory 1) (start $s) (func $s loop $l br $l end) (func (export "_start"))`, TimeOver, nil},
	{"memory that grows for ever", forever(1, "i32.const 1 memory.grow drop"), TimeOver, nil},
	{"a trap when memory is refused", forever(1, "i32.const 16 memory.grow i32.const -1 i32.eq if unreachable end"), MemoryOver, nil},
	{"a table that grows for ever", forever(1, "ref.null funcref i32.const 1000 table.grow 0 drop") + `(table 1 funcref)`, TimeOver, nil},
	{"memory that is filled, without a loop", `(memory 256) (func (export "_start") ` +
		strings.Repeat("i32.const 0 i32.const 1 i32.const 16777216 memory.fill ", 3000) + `)`, TimeOver, nil},
	{"memory that is copied, without a loop", `(memory 256) (func (export "_start") ` +
		strings.Repeat("i32.const 1 i32.const 0 i32.const 16777215 memory.copy ", 3000) + `)`, TimeOver, nil},
	{"a flood of output", forever(2, "i32.const 0 i32.const 65536 call $write"), OutputOver, nil},
	{"a flood of empty output", forever(1, "i32.const 0 i32.const 0 call $write"), TimeOver, nil},
	{"a flood of many empty buffers", forever(1, "i32.const 1 i32.const 32 i32.const 1024 i32.const 8 call $fd_write drop"), TimeOver, nil},
	{"a flood of polls", forever(3, "i32.const 4096 i32.const 65536 i32.const 1024 i32.const 8 call $poll_oneoff drop") +
		`(data (i32.const 4104) "\01")`, TimeOver, nil},
	{"a flood of errors", forever(2, "i32.const 2 i32.const 16 i32.const 1 i32.const 8 call $fd_write drop"), TimeOver, nil},
	{"a flood of variables", forever(1, "i32.const 1024 i32.const 4096 call $environ_get drop"), TimeOver, nil},
	{"a flood of random bytes", forever(1, "i32.const 0 i32.const 65536 call $random_get drop"), TimeOver, nil},
	{"a flood of looks at the clock", forever(1, "i32.const 1 i64.const 1 i32.const 8 call $clock_time_get drop"), TimeOver, nil},
	{"sleep", `(memory 1) (data (i32.const 40) "\00\00\c0\4e\8a\6f\32\03") (func (export "_start")
		i32.const 16 i32.const 128 i32.const 1 i32.const 8 call $poll_oneoff drop)`, TimeOver, nil},
	{"short sleeps for ever", forever(1, "i32.const 1024 i32.const 2048 i32.const 1 i32.const 8 call $poll_oneoff drop"), TimeOver, nil},
	{
		"a body that does not come", forever(2, "i32.const 0 i32.const 16 i32.const 1 i32.const 8 call $fd_read drop"), TimeOver,
		func() *Request { return withoutEnd("") },
	},
	{
		"a body that comes in part", forever(2, "i32.const 0 i32.const 16 i32.const 1 i32.const 8 call $fd_read drop"), TimeOver,
		func() *Request { return withoutEnd(strings.Repeat("x", prefetch+1000)) },
	},
}

// TestBadCitizensAreStopped runs each module three times at once. Another function must keep
// responding, and the garbage collector must keep running.
func TestBadCitizensAreStopped(t *testing.T) {
	// A call that ignored its deadline would still end in TimeOver, so also limit the work that it
	// does. Processor time, unlike elapsed time, does not depend on the machine's load.
	const calls, timeout, overrun = 3, 50 * time.Millisecond, 500 * time.Millisecond
	for _, tt := range badCitizens {
		t.Run(tt.name, func(t *testing.T) {
			// A call that waited for a processor until its deadline would end in Busy instead.
			e := newEngine(t, Config{Processors: calls + 1})
			bad := zone.Function{Module: assemble(t, tt.module), Memory: 16 << 20, Output: 1 << 20}
			if tt.kind == TimeOver {
				bad.Timeout = duration(timeout)
			}
			f, neighbour := compile(t, e, bad), compile(t, e, zoneFunction(assemble(t, hello)))
			before := processorTime(t)
			var running sync.WaitGroup
			defer running.Wait()
			for range calls {
				running.Go(func() {
					request := get()
					if tt.request != nil {
						request = tt.request()
					}
					_, err := f.Call(context.Background(), request)
					if failed, ok := err.(*Error); !ok || failed.Kind != tt.kind {
						t.Errorf("the call ended in %v, want %s", err, tt.kind)
					}
				})
			}
			for i := range 200 {
				if err := called(neighbour, get()); err != nil {
					t.Fatal(err)
				}
				if i == 100 {
					runtime.GC()
				}
			}
			running.Wait()
			if used := processorTime(t) - before; used > calls*(timeout+overrun) {
				t.Errorf("%d calls with a timeout of %s used %s of processor time", calls, timeout, used)
			}
		})
	}
}

func TestBusyCallSharesItsProcessor(t *testing.T) {
	const timeout = 30 * time.Second
	e := newEngine(t, Config{Processors: 1})
	busy := compile(t, e, zone.Function{Module: assemble(t, callTree(60, "call $f%d")), Timeout: duration(timeout)})
	neighbour := compile(t, e, zone.Function{Module: assemble(t, hello), Timeout: duration(timeout)})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { _, _ = busy.Call(ctx, get()) })
	testwait.Until(t, "the busy call to start", func() bool { return e.Metrics().Running == 1 })
	for range 10 {
		if err := called(neighbour, get()); err != nil {
			t.Fatal(err)
		}
	}
	if e.Metrics().Running != 1 {
		t.Error("the neighbour had to wait until the busy call ended")
	}
}
