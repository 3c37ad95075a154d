package controlplane_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// The model test runs histories that mix every way to publish and to undo, and compares the platform
// with a reference after each step:
//
//   - model_steps_test.go has the steps, and model_platform_test.go the platform that they act on.
//   - model_incident_test.go adds a second responder, and origins that fail for a while.
//   - model_neighbours_test.go adds unrelated activity between a mistake and its repair.
//   - model_restore_test.go adds a restore that the nodes cannot reach.
//   - model_reference_test.go says what each publication must do.
//   - model_check_test.go compares the two.
//   - model_updates_test.go checks that nodes serve each acknowledged dynamic update.

var (
	modelHistories = flag.Int("model.histories", 16, "the number of histories in TestNoRaceHistories")
	modelFirst     = flag.Int("model.first", 0, "the number of its first history")
	modelReplay    = flag.String("model.replay", "", "a history that TestNoRaceHistories printed, to run instead")
)

const historyLength = 24

// A choice is a step with its arguments. Steps reduce an argument to the range that they need, so that any
// part of a history is a history too.
type choice struct {
	step    string
	a, b, c int
}

func (m choice) String() string { return fmt.Sprintf("%s:%d:%d:%d", m.step, m.a, m.b, m.c) }

func parseHistory(t *testing.T, text string) (history []choice) {
	for word := range strings.FieldsSeq(text) {
		var m choice
		_, err := fmt.Sscanf(strings.ReplaceAll(word, ":", " "), "%s %d %d %d", &m.step, &m.a, &m.b, &m.c)
		if err != nil || steps[m.step].run == nil {
			t.Fatalf("%q is not a step", word)
		}
		history = append(history, m)
	}
	return history
}

// randomHistory leaves out a random part of the steps, which makes the others meet more often.
func randomHistory(n int) (history []choice) {
	r := rand.New(rand.NewPCG(uint64(n), 0))
	var bag []string
	for _, name := range stepNames() {
		if step := steps[name]; step.weight >= essential || r.IntN(3) > 0 {
			bag = append(bag, slices.Repeat([]string{name}, step.weight)...)
		}
	}
	for range historyLength {
		history = append(history, choice{bag[r.IntN(len(bag))], r.IntN(12), r.IntN(12), r.IntN(12)})
	}
	return history
}

// A violation ends a history. It is a panic, so that a history can be run again to shorten it.
type violation string

// play returns what the steps of a history did, and the first violation, if any.
func play(t *testing.T, history []choice) (log []string, found violation) {
	synctest.Test(t, func(t *testing.T) {
		s := simulationOf(t, newWorld(t))
		defer func() {
			log = s.log
			switch v := recover().(type) {
			case nil:
			case violation:
				found = v
			default:
				panic(v)
			}
		}()
		for _, m := range history {
			s.take(m)
		}
		s.finish()
	})
	return log, found
}

// shorten removes the steps without which a history still fails.
func shorten(t *testing.T, history []choice) []choice {
	for i := len(history) - 1; i >= 0; i-- {
		shorter := slices.Delete(slices.Clone(history), i, i+1)
		if _, found := play(t, shorter); found != "" {
			history = shorter
		}
	}
	return history
}

func checkHistory(t *testing.T, history []choice) {
	log, found := play(t, history)
	if found == "" {
		return
	}
	short := shorten(t, history)
	if shortLog, shortFound := play(t, short); shortFound != "" {
		history, log, found = short, shortLog, shortFound
	}
	t.Errorf("%s\n\t%s\nreplay it with -model.replay '%s'", found, strings.Join(log, "\n\t"), strings.Trim(fmt.Sprint(history), "[]"))
}

// knownHistories have each shown a fault or a race, and are too rare to leave to chance.
var knownHistories = map[string]string{
	"a new value after a rollback":         "set:1:6:2 rollback:3:9:4",
	"a waiting change in a backup":         "set:11:2:0 set:9:2:2 backup:11:8:4 restore:1:11:4 set:6:1:6",
	"a restore that nodes cannot reach":    "backup:0:0:0 set:0:0:0 stray:0:4:0",
	"a hotfix passes a waiting change":     "freeze:11:6:3 apply:4:11:7 set:10:11:5 apply:9:10:0",
	"an undo during a freeze":              "update:5:5:6 freeze:4:9:2 undo:0:0:0",
	"the trial of an update is reverted":   "trials:0:0:0 update:0:0:0 decide:3:0:0 decide:3:0:0",
	"an update's overtaker is reverted":    "trials:0:0:0 freeze:0:0:0 update:0:0:0 apply:0:1:0 decide:3:0:0 decide:3:0:0",
	"a restore loses a waiting update":     "freeze:0:0:0 update:0:0:0 backup:0:0:0 update:0:0:0 restore:1:0:0",
	"a backup has an outdated update":      "freeze:0:0:0 update:0:0:0 backup:0:0:0 freeze:0:0:0 update:0:0:0 update:1:0:0 restore:0:0:0",
	"an update on trial is undone":         "trials:0:0:0 update:0:0:0 decide:3:0:0 undo:0:0:0",
	"a bake keeps an update":               "trials:0:0:0 update:0:0:0 decide:0:0:0 bake:0:0:0",
	"an undone change returns":             "crash:3:3:9 update:3:11:6 undo:7:8:4 rollback:6:3:2",
	"an emergency after an undo":           "set:0:0:2 respond:0:6:0 set:0:0:2 respond:0:8:0",
	"an emergency during an undo":          "trials:0:0:0 respond:0:6:6 respond:0:5:6",
	"the restored origin fails":            "outage:0:0:0 outage:0:0:6",
	"an undo among neighbours":             "set:5:0:0 neighbours:3:0:0 neighbours:0:0:0",
	"a bake among neighbours":              "set:5:0:0 neighbours:3:1:0 neighbours:0:1:0",
	"a retry after a bake":                 "outage:0:1:0",
	"a rollback past an update":            "update:1:4:11 apply:2:4:7 rollback:3:1:9",
	"an update repeats what was undone":    "update:1:0:0 undo:0:0:0 decide:0:0:0 update:1:2:0",
	"a rolled-back deletion of a set":      "set:0:4:2 undo:0:0:0 decide:0:0:0 rollback:1:0:0",
	"a rolled-back deletion of a list":     "apply:11:10:3 apply:10:3:0 apply:4:10:11 rollback:11:8:4 rollback:7:0:11",
	"a rollback behind a frozen apply":     "apply:3:0:7 freeze:7:8:7 apply:1:11:2 rollback:1:2:3",
	"a discard whose rollback is on trial": "set:0:8:0 set:7:1:8 trials:2:6:2 rollback:11:1:6 rollback:1:6:11 set:0:0:0",
	"an override behind a frozen apply":    "freeze:0:0:0 apply:3:1:2 apply:0:1:0",
	"an update deletes a rolled-back set":  "set:3:9:10 freeze:7:7:2 rollback:2:8:4 freeze:5:7:7 update:1:7:4 rollback:9:1:0",
}

func TestNoRaceKnownHistories(t *testing.T) {
	for name, text := range knownHistories {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkHistory(t, parseHistory(t, text))
		})
	}
}

func TestNoRaceHistories(t *testing.T) {
	if *modelReplay != "" {
		checkHistory(t, parseHistory(t, *modelReplay))
		return
	}
	for n := *modelFirst; n < *modelFirst+*modelHistories; n++ {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			checkHistory(t, randomHistory(n))
		})
	}
}
