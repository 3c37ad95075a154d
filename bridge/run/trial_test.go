package run_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/bridge/run"
)

func TestTrialProtectsMessages(t *testing.T) {
	const filter = "payload.n >= 0.0"
	var (
		typo      = []string{filter, "payload.N >= 0.0"}
		neverTrue = []string{filter, "has(payload.N)"}
		harmless  = []string{filter, "payload.n > -1.0"}
		denied    = []string{"out/", "denied/"}
	)
	for name, tt := range map[string]struct {
		edits  []string
		cold   bool // no traffic precedes the trial, so there is nothing to replay
		noisy  bool // some messages always fail
		drops  bool // some messages do not arrive
		want   barrier.State
		reason string
		within time.Duration // of the commit, if it is limited
	}{
		"typo":                          {edits: typo, want: barrier.Aborted, reason: "no such key"},
		"typo on a noisy route":         {edits: typo, noisy: true, want: barrier.Aborted, reason: "no such key"},
		"typo without a sample":         {edits: typo, cold: true, want: barrier.Reverted, reason: "no such key"},
		"typo in a renamed route":       {edits: append([]string{"id: r", "id: s"}, typo...), cold: true, want: barrier.Reverted},
		"typo in a rare branch":         {edits: []string{filter, "int(payload.n) % 20 != 9 || payload.N"}, cold: true, want: barrier.Reverted},
		"typo in a transform":           {edits: []string{"id: r", "id: r, transform: {payload: payload.N}"}, want: barrier.Aborted},
		"typo in from.topic":            {edits: []string{"in/+", "inn/+"}, want: barrier.Aborted, reason: "from.topic matches none"},
		"rename with another topic":     {edits: []string{"id: r", "id: s", "in/+", "inn/+"}, want: barrier.Aborted, reason: "from.topic matches none"},
		"silent without a sample":       {edits: []string{"in/+", "inn/+"}, cold: true, want: barrier.Reverted, reason: "received nothing"},
		"user who may not read":         {edits: []string{"id: a", "id: a, credentials: file:outsider"}, drops: true, want: barrier.Reverted, reason: "withheld"},
		"user who may read":             {edits: []string{"id: a", "id: a, credentials: file:colleague"}, want: barrier.Confirmed},
		"closed port":                   {edits: []string{"target", "unreachable-closed"}, want: barrier.Aborted, reason: "session b"},
		"never true":                    {edits: neverTrue, want: barrier.Aborted, reason: "--accept: excluded:r"},
		"never true without a sample":   {edits: neverTrue, cold: true, want: barrier.Reverted, reason: "excludes all"},
		"denied":                        {edits: denied, want: barrier.Reverted, reason: "not authorized"},
		"denied on a noisy route":       {edits: denied, noisy: true, want: barrier.Reverted},
		"denied with a window of one":   {edits: append([]string{"id: r", "id: r, in_flight: 1"}, denied...), want: barrier.Reverted},
		"denied after a source restart": {edits: append([]string{"id: a", "id: a, keep_alive: 9s"}, denied...), want: barrier.Reverted},
		"stalled":                       {edits: []string{"target", "silent"}, want: barrier.Reverted, reason: "stalled"},
		"unreachable":                   {edits: []string{"target", "unreachable"}, want: barrier.Reverted, reason: "session b"},
		"wrong password":                {edits: []string{"id: a", "id: a, credentials: file:wrong"}, want: barrier.Reverted, reason: "session a", within: 2 * time.Second},
		"unreachable source":            {edits: []string{"id: a", "id: a, credentials: file:unreachable"}, want: barrier.Reverted, reason: "session a", within: 7 * time.Second},
		"harmless":                      {edits: harmless, want: barrier.Confirmed},
		"harmless on a noisy route":     {edits: harmless, noisy: true, want: barrier.Confirmed},
		"noisy without a baseline":      {edits: harmless, noisy: true, cold: true, want: barrier.Confirmed},
		"new topic on a noisy route":    {edits: []string{"out/", "new/"}, noisy: true, want: barrier.Confirmed},
		"unchanged noisy route":         {edits: []string{"90s", "80s"}, noisy: true, want: barrier.Confirmed},
		"slower target":                 {edits: []string{"target", "slow"}, want: barrier.Confirmed},
		"narrower filter":               {edits: []string{filter, "int(payload.n) % 30 == 29"}, cold: true, drops: true, want: barrier.Confirmed},
		"switched off":                  {edits: []string{filter, "false"}, drops: true, want: barrier.Confirmed},
		"never true by intent":          {edits: append([]string{"id: r", "id: r, health_margin: 100%"}, neverTrue...), drops: true, want: barrier.Confirmed},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork()
				c := startCohort(t, cohortDocument("mqtt://source", "mqtt://target"), n)
				var want []string
				const interval = 100 * time.Millisecond
				traffic := func(messages int) {
					for range messages {
						<-time.After(interval)
						synctest.Wait()
						if tt.noisy && len(want)%5 == 0 {
							n.publish("in/x", "not JSON")
							n.publish("in/denied", numbered(0))
						}
						want = append(want, numbered(len(want)))
						n.publish("in/x", want[len(want)-1])
						n.flush()
					}
				}
				if !tt.cold {
					traffic(100)
				}
				if _, err := c.put(0, 1, tt.edits...); err != nil {
					t.Fatal(err)
				}
				c.await("the vote", func() bool { return !c.rollout().Voting() })
				for c.rollout().Open() {
					traffic(1)
				}
				c.decided(tt.want, tt.reason)
				if took := c.rollout().DecidedAt.Sub(c.rollout().CommittedAt); tt.within > 0 && took > tt.within {
					t.Errorf("the trial ran for %s", took)
				}
				traffic(int(2*time.Second/interval) - 1)
				if got := firsts(n.delivered()); !tt.drops && !slices.Equal(got, want) {
					t.Errorf("2s after the decision, the target has %d of %d messages: %v", len(got), len(want), got)
				}
				c.await("all acknowledgements", func() bool {
					n.flush()
					return n.acked == len(n.published)
				})
			})
		})
	}
}

// A member that was healthy withdraws as soon as a session drops, before its routes have evidence.
func TestRevertNamesTheRouteWhoseTargetHangsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		c := startCohort(t, cohortDocument("mqtt://source", "mqtt://target"), n)
		if _, err := c.put(0, 1, "out/", "hangup/"); err != nil {
			t.Fatal(err)
		}
		<-time.After(3 * time.Second)
		n.publish("in/x", numbered(0))
		n.flush()
		c.decided(barrier.Reverted, "session b: not connected; the changed route r sends to session b")
	})
}

func TestTrialIgnoresWhatWasAlreadyDown(t *testing.T) {
	const dead = `  - {id: site, kind: mqtt, url: "mqtt://unreachable-site", clean_start: false, session_expiry: 1h}` + "\n"
	for name, tt := range map[string]struct {
		target string
		edits  []string
		want   barrier.State
		note   string
	}{
		"unrelated edit":          {"target", []string{">= 0.0", "> -1.0"}, barrier.Confirmed, "already down: site"},
		"without the window":      {"target", []string{", confirm_window: 90s, soak: 10s", ""}, barrier.Confirmed, "already down: site"},
		"removal":                 {"target", []string{dead, ""}, barrier.Confirmed, ""},
		"route to a dead target":  {"unreachable", []string{">= 0.0", "> -1.0"}, barrier.Confirmed, "already down: b, site"},
		"change of a dead one":    {"target", []string{"id: site", "id: site, keep_alive: 9s"}, barrier.Reverted, ""},
		"route moved to dead one": {"target", []string{"to: {session: b", "to: {session: site"}, barrier.Reverted, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork()
				c := runCohort(t, strings.Replace(cohortDocument("mqtt://source", "mqtt://"+tt.target), "routes:", dead+"routes:", 1), n)
				<-time.After(time.Minute)
				n.publish("in/x", numbered(0))
				n.flush()
				if _, err := c.put(0, 1, tt.edits...); err != nil {
					t.Fatal(err)
				}
				<-time.After(3 * time.Second)
				n.publish("in/x", numbered(1))
				n.flush()
				c.decided(tt.want, "")
				<-time.After(3 * time.Second)
				if notes := strings.Join(c.hosts[2].Status().Notes, "\n"); tt.want == barrier.Confirmed && (!strings.Contains(notes, tt.note) || tt.note == "" && notes != "") {
					t.Errorf("the notes are %q, want %q", notes, tt.note)
				}
			})
		})
	}
}

func TestRevertReportsTheGapOfASourceThatIsNotDurable(t *testing.T) {
	for _, durable := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			text := cohortDocument("mqtt://source", "mqtt://target")
			if !durable {
				text = strings.Replace(text, "clean_start: false, session_expiry: 1h, exclusive: true", `clean_start: true, client_id: "{member}"`, 1)
				text = strings.NewReplacer("client_id: in, ", "", "topic: in/+", "topic: in/+, share: g").Replace(text)
			}
			c := startCohort(t, text, newNetwork())
			if _, err := c.put(0, 1, "id: a", "id: a, credentials: file:wrong"); err != nil {
				t.Fatal(err)
			}
			c.decided(barrier.Reverted, "session a")
			<-time.After(time.Minute)
			reported := slices.ContainsFunc(c.hosts, func(h *host.Host) bool {
				return strings.Contains(strings.Join(h.Status().Degraded, "\n"), "interrupted session a")
			})
			if reported == durable {
				t.Errorf("durable: %v, loss reported: %v", durable, reported)
			}
		})
	}
}

func TestBrokenRouteIsDegradedUntilCorrected(t *testing.T) {
	for name, tt := range map[string]struct {
		old, broken string
		delivered   int
	}{
		"filter errors": {"payload.n", "payload.N", 0},
		"stalled":       {"out/", "silent/", 20},
		"unreachable":   {"target", "unreachable", 20},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, text := newNetwork(), cohortDocument("mqtt://source", "mqtt://target")
				m := &member{run.New(run.Options{}), t}
				m.SetSessions(n.session)
				defer m.stop()
				m.swap(strings.Replace(text, tt.old, tt.broken, 1))
				synctest.Wait()
				for i := range 20 {
					n.publish("in/x", numbered(i))
				}
				n.flush()
				<-time.After(10 * time.Second)
				if r := m.route("r"); r.Converged {
					t.Errorf("the broken route is healthy: %+v", r)
				}
				began := time.Now()
				m.swap(text)
				if took, r := time.Since(began), m.route("r"); took > time.Second || !r.Converged || len(n.delivered()) != tt.delivered {
					t.Errorf("the correction took %s: %+v", took, r)
				}
			})
		})
	}
}

func TestChangedRouteWithoutMessages(t *testing.T) {
	const filter, consent = "payload.n >= 0.0", "id: r, health_margin: 100%"
	for name, tt := range map[string]struct {
		source       string
		edits        []string
		want         barrier.State
		reason, note string
	}{
		"source is down":            {"unreachable", []string{filter, "payload.N"}, barrier.Aborted, "route r cannot be tested", ""},
		"source is down, consent":   {"unreachable", []string{filter, "payload.N", "id: r", consent}, barrier.Confirmed, "", "already down: a"},
		"source is down, new place": {"unreachable", []string{"target", "target2"}, barrier.Confirmed, "", "already down: a"},
		"gone quiet":                {"source", []string{"id: a", "id: a, credentials: file:colleague"}, barrier.Confirmed, "", "untested"},
		"silent topic, consent":     {"source", []string{"in/+", "new/+", "id: r", consent}, barrier.Confirmed, "", "untested"},
		"another route takes over": {"source", []string{
			"in/+", "new/+", "routes:", "routes:\n  - {id: s, from: {session: a, topic: in/x}, to: {session: b, topic: out/x}}",
		}, barrier.Confirmed, "", "untested"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork()
				c := runCohort(t, cohortDocument("mqtt://"+tt.source, "mqtt://target"), n)
				<-time.After(time.Minute)
				n.send(100)
				if _, err := c.put(0, 1, tt.edits...); err != nil {
					t.Fatal(err)
				}
				c.decided(tt.want, tt.reason)
				<-time.After(3 * time.Second)
				if notes := strings.Join(c.hosts[2].Status().Notes, "\n"); !strings.Contains(notes, tt.note) {
					t.Errorf("the notes are %q, want %q", notes, tt.note)
				}
			})
		})
	}
}

func TestCohortChangesCleanStartInBothDirections(t *testing.T) {
	const durable, clean = "clean_start: false, session_expiry: 1h", "clean_start: true"
	for before, after := range map[string]string{durable: clean, clean: durable} {
		synctest.Test(t, func(t *testing.T) {
			text := strings.Replace(cohortDocument("mqtt://source", "mqtt://target"), durable, before, 1)
			c := startCohort(t, text, newNetwork())
			if _, err := c.put(0, 1, before, after); err != nil {
				t.Fatal(err)
			}
			c.decided(barrier.Confirmed, "")
		})
	}
}
