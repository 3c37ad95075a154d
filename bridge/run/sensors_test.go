package run_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/host"
)

// plant is a cohort whose source has a busy press, and 40 thermometers that report once a minute.
type plant struct {
	*cohort
	n     *network
	site  string // the first level of the topics
	ticks int
}

const plantTick = 200 * time.Millisecond

// startPlant returns between two rounds of the thermometers.
func startPlant(t *testing.T, edits ...string) *plant {
	text := strings.Replace(cohortDocument("mqtt://source", "mqtt://target"), "in/+", `"in/#", qos: 1`, 1)
	text = strings.Replace(text, "id: r", "in_flight: 10000, id: r", 1) // the simulated source does not read ahead
	p := &plant{n: newNetwork(), site: "in"}
	p.cohort = startCohort(t, strings.NewReplacer(edits...).Replace(text), p.n)
	p.work(30 * time.Second)
	return p
}

func (p *plant) work(d time.Duration) {
	for range d / plantTick {
		<-time.After(plantTick)
		synctest.Wait()
		if p.ticks%int(time.Minute/plantTick) == 0 {
			for i := range 40 {
				p.n.publish(fmt.Sprintf("%s/%02d/temp", p.site, i), numbered(i))
			}
		}
		p.n.publish(p.site+"/press/force", numbered(p.ticks))
		p.n.flush()
		p.ticks++
	}
}

// change saves an edit through the first member, and returns that member's status after the decision.
func (p *plant) change(want barrier.State, accept string, edits ...string) host.Status {
	p.t.Helper()
	h := p.hosts[0]
	version := h.Status().Source.Version
	text := strings.NewReplacer(edits...).Replace(p.text)
	if _, err := h.Put(p.t.Context(), []byte(text), host.PutOptions{IfVersion: &version, Accept: document.List(accept)}); err != nil {
		p.t.Fatal(err)
	}
	for p.rollout().Open() {
		p.work(plantTick)
	}
	p.decided(want, "")
	p.work(3 * time.Second)
	return h.Status()
}

func TestEditsBesideSlowSensors(t *testing.T) {
	var (
		withoutTemps = []string{"id: a", "id: a, credentials: file:no-temp"}
		withoutPress = []string{"id: a", "id: a, credentials: file:no-press"}
		outsider     = []string{"id: a", "id: a, credentials: file:outsider"}
	)
	for name, tt := range map[string]struct {
		first, edits []string
		want         barrier.State
		text         string // in the notes or the reason
	}{
		"harmless":            {nil, []string{">= 0.0", "> -1.0"}, barrier.Confirmed, "40 of 41 topics are untested"},
		"narrowed to them":    {nil, []string{"in/#", "in/+/temp"}, barrier.Confirmed, `no longer reads "in/press/force"`},
		"fails only on them":  {nil, []string{"payload.n >= 0.0", "topic.contains('press') || payload.N"}, barrier.Aborted, "40 of 168"},
		"filtered out":        {nil, []string{"payload.n >= 0.0", "topic.contains('press')"}, barrier.Confirmed, `none of those on "in/00/temp"`},
		"within the margin":   {[]string{"id: r", "id: r, health_margin: 10%"}, []string{">= 0.0", "!= 170.0 || payload.N"}, barrier.Confirmed, "some messages fail"},
		"withheld":            {nil, withoutTemps, barrier.Confirmed, `"in/02/temp" and 37 more`},
		"withheld, long soak": {[]string{"90s", "3m", "10s", "80s"}, withoutTemps, barrier.Reverted, "withheld at least 40"},
		"filtered anyway":     {[]string{"payload.n >= 0.0", "topic.contains('temp')", "90s", "3m", "10s", "80s"}, withoutPress, barrier.Confirmed, ""},
		"filter for alarms":   {[]string{">= 0.0", "< 0.0"}, outsider, barrier.Reverted, "received nothing"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startPlant(t, tt.first...).change(tt.want, "", tt.edits...)
				if result := fmt.Sprint(s.Notes, s.Source.Reason); !strings.Contains(result, tt.text) {
					t.Errorf("the result is %s, want %s", result, tt.text)
				}
			})
		})
	}
}

func TestPlanOnStandbyNamesTheHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startPlant(t)
		for _, h := range p.hosts {
			plan, err := h.Plan([]byte(strings.Replace(p.text, "in/#", "works/#", 1)))
			want := "matches none"
			if holder := h.Status().Sessions[0].Holder; holder != "" {
				want = "through member " + holder
			}
			if err != nil || !strings.Contains(fmt.Sprint(plan.Findings), want) {
				t.Errorf("the plan has %+v and %v, want %s", plan.Findings, err, want)
			}
		}
	})
}

func TestConsentServesOneChange(t *testing.T) {
	for id, tt := range map[string]struct {
		edits   []string
		stopped barrier.State
	}{
		"silent:r":   {[]string{"in/#", "works/#"}, barrier.Aborted},
		"excluded:r": {[]string{">= 0.0", "< 0.0"}, barrier.Aborted},
		"withheld:r": {[]string{"id: a", "id: a, credentials: file:no-press"}, barrier.Reverted},
	} {
		t.Run(id, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := startPlant(t)
				first := p.hosts[0].Status().Digest
				if s := p.change(tt.stopped, "down:a", tt.edits...); !slices.Equal(s.Acceptable, []string{id}) {
					t.Fatalf("%q are offered for %s", s.Acceptable, s.Source.Reason)
				}
				p.change(barrier.Confirmed, id, tt.edits...)
				if id == "silent:r" { // this message must not vouch for a repetition
					p.n.publish("works/x", numbered(0))
					p.n.flush()
				}
				if _, err := p.hosts[0].UndoWith(t.Context(), host.UndoOptions{}); err != nil {
					t.Fatal(err)
				}
				p.work(10 * time.Second)
				if p.hosts[1].Status().Digest != first {
					t.Fatal("one undo has not reversed the accepted change")
				}
				p.change(tt.stopped, "", tt.edits...)
			})
		})
	}
}

func TestConsentDoesNotCoverABrokenFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startPlant(t)
		p.site = "works"
		s := p.change(barrier.Reverted, "silent:r\nexcluded:r", "in/#", "works/#", "payload.n", "payload.N")
		if len(s.Acceptable) > 0 || !strings.Contains(s.Source.Reason, "no such key") {
			t.Errorf("%q are offered for %s", s.Acceptable, s.Source.Reason)
		}
	})
}
