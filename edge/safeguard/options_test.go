package safeguard

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone/feature"
)

var update = flag.Bool("update", false, "rewrite "+goldenFile)

// goldenFile lists what follows from setting, changing and clearing each option.
const goldenFile = "testdata/options.txt"

// A result is what follows from one edit of one field.
type result struct {
	place, key, verb string

	plan               []string
	features           []string // that the zone needs after the edit
	checked, unchecked []string
	differs            bool // replay or the comparison reports a difference
	affected           int
	method             string
}

func TestNoRaceEveryOption(t *testing.T) {
	var results []result
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		for _, p := range places {
			for _, f := range fieldsOf(p.of, "") {
				results = append(results, w.editField(p, f)...)
			}
		}
	})
	t.Run("golden file", func(t *testing.T) { checkGoldenFile(t, results) })
	for _, p := range places {
		for row := range settings.In(p.scope) {
			own := slices.DeleteFunc(slices.Clone(results), func(r result) bool { return r.place != p.name || r.key != row.Key })
			t.Run(p.name+" "+row.Key, func(t *testing.T) { checkRow(t, row, own) })
		}
	}
}

// checkRow compares what a row claims with the results of editing only its field.
func checkRow(t *testing.T, row *settings.Setting, results []result) {
	if len(results) == 0 {
		t.Fatal("the row has no example")
	}
	evaluated := row.Replay == settings.Evaluated
	if found := slices.ContainsFunc(results, func(r result) bool { return r.differs }); found != evaluated {
		t.Errorf("the row is Evaluated: %t, but an example shows a difference: %t", evaluated, found)
	}
	wantGap := !evaluated && row.Affects.Any(settings.HTTP)
	for _, r := range results {
		named := slices.ContainsFunc(r.unchecked, func(line string) bool {
			return strings.Contains(line, row.Key) && strings.HasSuffix(line, "was not checked: replay cannot evaluate it")
		})
		if named != wantGap {
			t.Errorf("named as not checked: %t, want %t:\n%s", named, wantGap, r)
		}
		needsBody := row.Concerns == settings.LimitedBodies // Handling.Affects assumes that there is none
		if row.Affects.Any(settings.Forwarding) && r.affected == 0 && !needsBody {
			t.Errorf("a trial would blame no request on the edit:\n%s", r)
		}
	}
}

func (w *world) editField(p place, f field) (results []result) {
	e := w.exampleOf(p, f)
	if e.first == nil {
		w.t.Errorf("%s %s has no example; add one to examples_test.go", p.name, f.key)
		return nil
	}
	edit := func(verb string, from, to any) {
		var sides [2]*snapshot.Snapshot
		for i, value := range []any{from, to} {
			s, err := w.build(w.document(p, f.key, e.given, value), uint64(i+1))
			if err != nil {
				w.t.Errorf("%s %s needs another example in examples_test.go: %v", p.name, f.key, err)
				return
			}
			sides[i] = s
		}
		r := result{place: p.name, key: f.key, verb: verb}
		w.observe(&r, sides[0], sides[1])
		results = append(results, r)
	}
	if !e.required {
		edit("set", nil, e.first)
	}
	if e.second != nil {
		edit("change", e.first, e.second)
	}
	if !e.required {
		edit("clear", e.first, nil)
	}
	return results
}

// fingerprint matches what a plan shows of a certificate, which differs in each run.
var fingerprint = regexp.MustCompile(`[0-9a-f]{16} until [0-9-]+`)

func (w *world) observe(r *result, live, next *snapshot.Snapshot) {
	plan := snapshot.Diff(live, next)
	if len(plan.Zones) == 0 || len(plan.Zones[0].Lines) == 0 {
		w.t.Errorf("%s %s: %s: the plan shows nothing", r.place, r.key, r.verb)
		return
	}
	for _, line := range plan.Zones[0].Lines {
		text := strings.ReplaceAll(line.Text, w.root, "/srv")
		text = fingerprint.ReplaceAllString(text, "CERTIFICATE")
		if line.Disruptive {
			text = "! " + text
		}
		r.plan = append(r.plan, text)
	}
	for _, f := range feature.All() {
		if f.UsedBy(next.Zone(zoneID)) {
			r.features = append(r.features, f.Name)
		}
	}
	impact, affected := w.preview(live, next)
	r.checked, r.unchecked = evidence.Checked(impact), evidence.Unchecked(impact)
	// A warning that a stranger is admitted describes the new version alone.
	r.differs = slices.ContainsFunc(impact.Effects, func(e evidence.ImpactEffect) bool { return e.Cause != evidence.CauseAuth })
	r.affected = affected
	sides := rollout.Sides{Live: live, Next: next}
	r.method = []string{"direct", "bake", "trial"}[sides.ScrutinyOf(plan.Zones[0], impact)]
}

func (r result) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s: %s\n", r.place, r.key, r.verb)
	list := func(label string, lines []string) {
		for _, line := range slices.Sorted(slices.Values(lines)) {
			fmt.Fprintf(&b, "  %-10s%s\n", label, strings.TrimPrefix(line, "example.com: "))
		}
	}
	list("plan", r.plan)
	list("feature", r.features)
	list("checked", r.checked)
	list("gap", r.unchecked)
	fmt.Fprintf(&b, "  %-10s%s; difference found: %t; requests affected: %d\n", "method", r.method, r.differs, r.affected)
	return b.String()
}

func checkGoldenFile(t *testing.T, results []result) {
	var got strings.Builder
	for _, r := range results {
		got.WriteString(r.String())
	}
	if *update {
		must(0, os.WriteFile(goldenFile, []byte(got.String()), 0o644))
	}
	if diff := cmp.Diff(string(must(os.ReadFile(goldenFile))), got.String()); diff != "" {
		t.Errorf("%s differs; run the test with -update and review the result:\n%s", goldenFile, diff)
	}
}
