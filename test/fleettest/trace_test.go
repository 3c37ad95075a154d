package fleettest_test

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	otlp "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// A rollout is one trace over the control plane and the nodes, whose id is in the logs of all.
func TestRolloutIsOneTrace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var logs lockedBuffer
		f := startFleet(t, 3, tracingTo(collectorURL), rig.WithControl(func(c *controlhost.ControlConfig) {
			c.Logger = slog.New(slog.NewJSONHandler(&logs, nil))
		}))
		c := startCollector(f)
		one := f.Origin("one")
		f.edit("1", one)
		f.Publish()
		f.serves("1", "one")
		f.reports(map[string]any{"cohort": true, "stale": false})

		f.edit("2", one)
		confirmed := f.rollOut(withTrial(), barrier.Confirmed)
		trace := traceOf(confirmed)
		spans := c.await(trace, map[string]int{"rollout": 1, "votes": 1, "trial": 1, "build": 3, "vote": 3, "swap": 3, "converge": 3})
		root := spans["rollout"][0]
		if len(root.ParentSpanId) != 0 || root.service != "guardyn-control" || attribute(root.Attributes, "state") != "confirmed" ||
			attribute(root.Attributes, "generation") != "2" || attribute(root.Attributes, "version") != "2" {
			t.Errorf("the root: %v of %s", root.Span, root.service)
		}
		var members []string
		for _, m := range confirmed.Members {
			members = append(members, m.ID)
		}
		slices.Sort(members)
		for name, all := range spans {
			var nodes []string
			for _, s := range all {
				if name != "rollout" && !bytes.Equal(s.ParentSpanId, root.SpanId) {
					t.Errorf("%s has another parent: %v", name, s.Span)
				}
				if s.EndTimeUnixNano < s.StartTimeUnixNano || s.StartTimeUnixNano < root.StartTimeUnixNano || s.Status.GetCode() == otlp.Status_STATUS_CODE_ERROR ||
					attribute(s.Attributes, "generation") != "2" || attribute(s.Attributes, "version") != "2" {
					t.Errorf("%s: %v", name, s.Span)
				}
				if s.service == "guardyn-edge" {
					nodes = append(nodes, attribute(s.Attributes, "node"))
				}
			}
			if slices.Sort(nodes); len(nodes) > 0 && !slices.Equal(nodes, members) {
				t.Errorf("%s of %v, want one of each of %v", name, nodes, members)
			}
		}
		// It is in the lines of the one that proposed, of the one that decides and of those that build and swap.
		said := map[string]bool{}
		for line := range strings.Lines(logs.String()) {
			var l struct {
				Msg, Verb, Act string
				Trace          string `json:"trace_id"`
			}
			if err := json.Unmarshal([]byte(line), &l); err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			if l.Trace == trace {
				said[l.Msg+" "+l.Verb+l.Act] = true
			}
		}
		for _, want := range []string{"a rollout was proposed ", "rollout commit", "rollout confirm", "rollout build", "rollout ack", "rollout swap", "serving configuration "} {
			if !said[want] {
				t.Errorf("no line %q has the trace's id; those that have: %v", want, slices.Sorted(maps.Keys(said)))
			}
		}

		f.breakOrigin("3")
		reverted := f.rollOut(window(3*soak, soak), barrier.Reverted)
		spans = c.await(traceOf(reverted), map[string]int{"rollout": 1, "votes": 1, "trial": 1, "build": 3, "vote": 3, "swap": 3, "converge": 0, "revert": 3})
		for _, s := range spans["converge"] {
			if s.Status.GetCode() != otlp.Status_STATUS_CODE_ERROR || !strings.Contains(s.Status.GetMessage(), "www.example.com") {
				t.Errorf("what did not work: %v", s.Span)
			}
		}
		if s := spans["rollout"][0]; s.Status.GetCode() != otlp.Status_STATUS_CODE_ERROR || s.Status.GetMessage() == "" {
			t.Errorf("the root: %v", s.Span)
		}
	})
}

func traceOf(ro *client.Rollout) string { return strings.ReplaceAll(ro.ID, "-", "") }

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// An unreachable or unresponsive collector delays neither a rollout nor a shutdown.
func TestCollectorIsAway(t *testing.T) {
	t.Parallel()
	for name, endpoint := range map[string]string{"refuses": "http://" + rig.Refused, "silent": collectorURL} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startFleet(t, 3, tracingTo(endpoint))
				startSilentCollector(f)
				one := f.Origin("one")
				f.edit("1", one)
				f.Publish()
				f.reports(map[string]any{"cohort": true, "stale": false})
				f.edit("2", one)
				f.rollOut(withoutTrial(), barrier.Committed)
				f.serves("2", "one")
				for _, n := range f.Nodes {
					n.Stop()
				}
				f.Must(nil, f.Control.Close(t.Context()))
			})
		})
	}
}
