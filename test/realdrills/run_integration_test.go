//go:build integration && realdrills

package realdrills

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testbuild"
)

var (
	unguarded = flag.Bool("drills.unguarded", false,
		"check the cases: publish without safeguards, and require that exactly the harmful changes fail visits")
	stateNames = flag.String("drills.states", "traffic,restart,idle", "the states in which to publish each change")
	idleTime   = flag.Duration("drills.idle", time.Hour, "the time without visitors in the state idle")
	prebuilt   = flag.String("drills.gdn", "", "the absolute path of a gdn binary to test, instead of building one")
	heldOut    = flag.Bool("drills.heldout", false, "run the cases with which the safeguards were not developed")
	jobs       = flag.Int("drills.jobs", 40, "the number of drills that have visitors at once")
)

// A state is what happens between the first visitors and the change.
type state string

const (
	withTraffic  state = "traffic" // the visitors go on
	afterRestart state = "restart" // they leave, and the server restarts
	afterIdle    state = "idle"    // they leave for a long time
)

func selectedStates(t *testing.T) (states []state) {
	if *unguarded {
		return []state{withTraffic}
	}
	for name := range strings.SplitSeq(*stateNames, ",") {
		if !slices.Contains([]state{withTraffic, afterRestart, afterIdle}, state(name)) {
			t.Fatalf("-drills.states must list traffic, restart or idle, got %q", name)
		}
		states = append(states, state(name))
	}
	return states
}

func gdnBinary(t *testing.T) string {
	if *prebuilt != "" {
		return *prebuilt
	}
	binary := filepath.Join(t.TempDir(), "gdn")
	must(t, testbuild.Gdn(binary))
	return binary
}

func TestMain(m *testing.M) {
	flag.Parse()
	// The queue limits the drills. They wait for each other, so a second limit could block them all.
	if err := flag.Set("test.parallel", "1000"); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

func TestIntegrationRealDrills(t *testing.T) {
	// The servers have process groups of their own, so only the test's cleanup can stop them.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	t.Cleanup(stop)
	states, binary, began := selectedStates(t), gdnBinary(t), time.Now()
	if *withEvents {
		runEventDrills(ctx, t, binary)
		return
	}

	// These are complete when this function returns, which is when the parallel subtests continue.
	var (
		results []*result
		apps    []*application
		origins *origins
	)
	queue := newQueue(*jobs)
	for _, r := range schedule(states) {
		t.Run(fmt.Sprintf("%s: %s (%s)", r.origin.App.name, r.name, r.state), func(t *testing.T) {
			results, apps = append(results, r), append(apps, r.origin.App)
			d := &drill{ctx: ctx, slot: queue.join(), result: r}
			t.Parallel()
			defer d.slot.release()
			d.slot.start(func() {
				must(t, ctx.Err())
				if origins == nil {
					t.Fatal("the origins did not start")
				}
				d.server = startServer(t, binary, origins)
				d.publishSite()
			})
			if *unguarded && *traceDir != "" {
				d.recordTrace()
				return
			}
			if *unguarded {
				d.checkCase()
				return
			}
			d.run()
			for _, problem := range r.problems() {
				t.Error(problem)
			}
		})
	}
	if *unguarded {
		states = nil // there is nothing to report
	} else if !*heldOut {
		t.Run("Vite releases", func(t *testing.T) {
			t.Parallel()
			publishViteReleases(ctx, t, binary)
		})
	}
	if len(results) == 0 {
		return
	}
	origins = startOrigins(t, apps)
	t.Cleanup(func() {
		for _, s := range states {
			report(t, s, results)
		}
		fmt.Printf("The drills took %s.\n", time.Since(began).Round(time.Second))
	})
}

func selectedCases() (harmful, ordinary []drillCase) {
	if *heldOut {
		return harmfulHeldOutCases(), ordinaryHeldOutCases()
	}
	return harmfulCases(), ordinaryCases()
}

// schedule returns an empty result for each case in each state, in the order in which they start.
func schedule(states []state) (results []*result) {
	// Idle drills start first, so that the others run while they wait.
	for _, s := range []state{afterIdle, withTraffic, afterRestart} {
		if !slices.Contains(states, s) {
			continue
		}
		harmful, ordinary := selectedCases()
		cases := slices.Concat(harmful, ordinary)
		// In the order of the lists, the drills of one application would overlap and overload it.
		for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(len(cases)) {
			results = append(results, &result{drillCase: cases[i], harmful: i < len(harmful), state: s, outcome: unfinished})
		}
	}
	return results
}
