package function

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

func twoWorkspaces() (alpha, beta fair.Owner) {
	var owners fair.Owners
	owners.Set("a", "alpha")
	owners.Set("b", "beta")
	return owners.Of("a"), owners.Of("b")
}

func TestWorkspacesShareCallsAndMemory(t *testing.T) {
	for name, c := range map[string]Config{"slots and queue": {Calls: 8, Waiting: 8}, "memory": {Memory: 8 << 20}} {
		t.Run(name, func(t *testing.T) {
			e, module := newEngine(t, c), waitingCall(t)
			var functions []*Function
			for range 4 {
				functions = append(functions, compile(t, e, zone.Function{Module: module}))
			}
			quick := compile(t, e, zoneFunction(assemble(t, hello)))
			synctest.Test(t, func(t *testing.T) {
				alpha, beta := twoWorkspaces()
				end := make(chan struct{})
				var calls sync.WaitGroup
				for i := range 40 {
					body := &held{left: prefetch, began: make(chan struct{}), end: end}
					calls.Go(func() {
						_, _ = functions[i%4].Call(context.Background(), get(func(r *Request) {
							r.Method, r.Body, r.Length, r.Owner = "POST", body, -1, alpha
						}))
					})
					synctest.Wait()
				}
				if err := called(quick, get(func(r *Request) { r.Owner = beta })); err != nil {
					t.Errorf("beside %+v: %v", e.Metrics(), err)
				}
				if m := e.Metrics(); c.Calls > 0 && (m.Running != 6 || m.Waiting != 6) || m.Running == 40 {
					t.Errorf("alpha has %d running and %d waiting calls", m.Running, m.Waiting)
				}
				close(end)
				if calls.Wait(); e.Metrics().Memory != 0 || e.admission.queued.Used() != 0 {
					t.Errorf("the calls still hold %+v", e.Metrics())
				}
			})
		})
	}
}

func TestWorkspacesShareProcessorTime(t *testing.T) {
	// Each of alpha's 20 functions has a call that waits, and so has beta's one function.
	for name, c := range map[string]struct{ alphaHeavy, betaHeavy bool }{
		"heavy calls": {true, true}, "light calls": {false, false}, "a heavy call in a flood of light ones": {false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			alpha, beta := twoWorkspaces()
			p, first := newProcessors(1), &turn{owner: alpha}
			never := func() <-chan struct{} { return nil }
			p.take(first, never)
			var order strings.Builder
			start := func(label string, owner fair.Owner, heavy bool) {
				go func() {
					own := &turn{owner: owner, heavy: heavy, light: new(line), long: new(line)}
					p.take(own, never)
					p.pass(own, time.Now(), never) // it must not have to give way at once
					order.WriteString(label)
					p.give(own)
				}()
				synctest.Wait()
			}
			for range 20 {
				start("a", alpha, c.alphaHeavy)
			}
			start("b", beta, c.betaHeavy)
			p.give(first)
			synctest.Wait()
			if got := order.String(); !strings.HasPrefix(got, "aba") || len(got) != 21 {
				t.Errorf("%s ran in the order %s", name, got)
			}
		})
	}
}
