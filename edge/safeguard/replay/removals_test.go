package replay

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// queriedHosts returns the records of n hosts, their view, and a recorder that has seen two queries for each.
func queriedHosts(n int, now func() time.Time) (hosts []edit, _ *edge.View, _ *traffic.Recorder) {
	for i := range n {
		hosts = append(hosts, record(fmt.Sprint("h", i), "A", "192.0.2.1"))
	}
	config := site(hosts...)
	view, recorder := compile(nil, 1, config), traffic.NewRecorder(now)
	z := view.ZoneFor(config.Name.String())
	for i := range 2 * n {
		wire, _ := rrset.AppendWire(nil, fmt.Sprint("h", i%n, ".", config.Name))
		node, _ := z.Records.Lookup(wire[:len(wire)-len(z.Apex())])
		recorder.Query(z, node, wire, uint16(zone.TypeA))
	}
	return hosts, view, recorder
}

func TestNoRaceEveryRemovalOfAQueriedHostIsHarmful(t *testing.T) {
	const batch = evidence.MaxEffects // fits in one report
	now := time.Now()
	hosts, before, recorder := queriedHosts(1500, func() time.Time { return now })
	check := func(when string) {
		for at := 0; at < len(hosts); at += batch {
			end := min(at+batch, len(hosts))
			rest := slices.Concat(hosts[:at], hosts[end:])
			c := Comparison{Before: before, After: compile(before, 2, site(rest...))}
			if got := harmful(c.runUntimed(t, recorder)); len(got) != end-at {
				t.Fatalf("%s: %d of %d removals from h%d are harmful", when, len(got), end-at, at)
			}
		}
	}
	check("at once")
	now = now.Add(16 * time.Minute)
	check("without samples")
	stored := traffic.EncodeLists(recorder)
	before, recorder = compile(nil, 1, site(hosts...)), traffic.NewRecorder(time.Now)
	must(0, traffic.RestoreLists(recorder, before, stored))
	check("after a restart")
}

func TestRemovalIsUncheckedAfterDroppedQuestions(t *testing.T) {
	config := site(record("old", "A", "192.0.2.1"))
	before, recorder := compile(nil, 1, config), traffic.NewRecorder(time.Now)
	c := Comparison{Before: before, After: compile(before, 2, site())}
	warnings := func() string { return strings.Join(evidence.Warnings(c.Run(t.Context(), recorder).Effects), "\n") }
	if got := warnings(); got != "" {
		t.Errorf("with a complete list: %s", got)
	}
	must(0, traffic.RestoreLists(recorder, before, fmt.Appendf(nil, `{"dropped":{%q:%d}}`, config.ID, time.Now().Unix())))
	if got := warnings(); !strings.Contains(got, "the removal of old."+config.Name.String()+" was not checked") {
		t.Errorf("got %q", got)
	}
}
