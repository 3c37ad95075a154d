package publish_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/archive"
)

var update = flag.Bool("update", false, "rewrite "+admissionTable)

// admissionTable lists what becomes of each kind of request under each condition. A name that ends
// in Error is a type of package model. Other refusals are the code of a problem or a change.Reason.
const admissionTable = "testdata/admission.txt"

// situations lists the conditions alone, and the pairs for which the order of the rules matters.
var situations = []string{
	"nothing",
	"disruptive", "rolled back", "plan changed", "node ahead", "recovered", "damaged version",
	"key change", "untrusted key", "freeze", "open rollout", "coordinated", "required method",
	"shared origin", "older node", "harm", "new wildcard",

	"disruptive + accepted", "rolled back + accepted", "recovered + accepted", "harm + accepted",
	"expired certificate + accepted",

	"disruptive + plan changed", "disruptive + node ahead", "disruptive + untrusted key",
	"disruptive + freeze", "disruptive + required method", "disruptive + expired certificate",
	"disruptive + node ahead + plan changed", "rolled back + plan changed",
	"node ahead + required method", "damaged version + coordinated", "damaged version + freeze",
	"draft + damaged version",
	"freeze + open rollout", "older node + expired certificate + accepted",
	"harm + required replay", "silent node + required replay",
}

func TestAdmission(t *testing.T) {
	var original *platform
	var backup []byte
	synctest.Test(t, func(t *testing.T) {
		original = newPlatform(t)
		backup = original.backup()
	})
	var mu sync.Mutex
	outcomes := map[[2]string]string{}
	for _, situation := range situations {
		t.Run(situation, func(t *testing.T) {
			for _, r := range requests {
				t.Run(r.name, func(t *testing.T) {
					t.Parallel()
					synctest.Test(t, func(t *testing.T) {
						outcome := try(original.restored(t, backup), r, situation)
						mu.Lock()
						defer mu.Unlock()
						outcomes[[2]string{situation, r.name}] = outcome
					})
				})
			}
		})
	}
	if *update {
		if err := os.WriteFile(admissionTable, []byte(formatTable(outcomes)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want := readTable(t)
	for cell, got := range outcomes {
		if got != want[cell] {
			t.Errorf("%s, with %s: got %s, want %s", cell[1], cell[0], got, want[cell])
		}
	}
}

// try puts a platform in a situation, sends a request, and returns the outcome.
func try(p *platform, r request, situation string) string {
	s := &scene{platform: p, edit: set("note", "TXT", "text"), undo: remove("note", "TXT")}
	for name := range strings.SplitSeq(situation, " + ") {
		c, ok := conditions[name]
		if !ok {
			p.t.Fatalf("unknown condition %q", name)
		}
		s.conditions = append(s.conditions, c)
	}
	s.each(func(c condition) step { return c.first })
	return r.send(s)
}

// formatTable groups the requests of each situation by their outcome.
func formatTable(outcomes map[[2]string]string) string {
	var b strings.Builder
	for _, situation := range situations {
		names := map[string][]string{}
		for _, r := range requests {
			outcome := outcomes[[2]string{situation, r.name}]
			names[outcome] = append(names[outcome], r.name)
		}
		fmt.Fprintln(&b, situation)
		for _, outcome := range slices.Sorted(maps.Keys(names)) {
			fmt.Fprintf(&b, "\t%s: %s\n", outcome, strings.Join(names[outcome], ", "))
		}
	}
	return b.String()
}

func readTable(t *testing.T) map[[2]string]string {
	text, err := os.ReadFile(admissionTable)
	if err != nil {
		t.Fatal(err)
	}
	outcomes := map[[2]string]string{}
	var situation string
	for line := range strings.Lines(string(text)) {
		outcome, names, isRow := strings.Cut(strings.TrimSpace(line), ": ")
		if !isRow {
			situation = outcome
			continue
		}
		for name := range strings.SplitSeq(names, ", ") {
			outcomes[[2]string{situation, name}] = outcome
		}
	}
	return outcomes
}

// refusalOf names the refusal in an error.
func refusalOf(err error) string {
	typed := []struct {
		name   string
		target any
	}{
		{"DisruptiveError", new(*model.DisruptiveError)},
		{"PlanChangedError", new(*model.PlanChangedError)},
		{"AheadNodeError", new(*model.AheadNodeError)},
		{"RolloutOpenError", new(*model.RolloutOpenError)},
	}
	for _, e := range typed {
		if errors.As(err, e.target) {
			return e.name
		}
	}
	if e, ok := errors.AsType[*model.ProblemsError](err); ok {
		return "problem " + e.Problems[0].Code
	}
	if e, ok := errors.AsType[*model.TargetError](err); ok {
		return "TargetError " + e.Code
	}
	if why, ok := errors.AsType[*change.Reason](err); ok {
		return codeOf(why)
	}
	if errors.Is(err, model.ErrKeyMismatch) {
		return "ErrKeyMismatch"
	}
	if errors.Is(err, archive.ErrDamaged) {
		return "ErrDamaged"
	}
	return "unexpected error " + err.Error()
}

func codeOf(why *change.Reason) string {
	if why.Code == change.CodeProblems {
		return "problems " + why.Problems[0].Code
	}
	return why.Code
}

// outcomeOf describes the state of a change.
func outcomeOf(c *change.Change) string {
	switch {
	case c.State == change.Published:
		return "published"
	case c.State == change.OnTrial:
		return "proposed"
	case c.State != change.Queued:
		return codeOf(c.Reason)
	case c.Reason != nil:
		return "waits for " + codeOf(c.Reason)
	}
	return "waits"
}
