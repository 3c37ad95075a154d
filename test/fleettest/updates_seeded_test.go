package fleettest_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

var updateSeeds = flag.Int("update-seeds", 2, "the number of seeds of TestAcknowledgedUpdatesStay")

// Each seed runs every step, in a random order and on shared record sets, while something holds the queue.
// Afterwards all drafts are published. Nodes must serve exactly what was acknowledged or saved.
func TestAcknowledgedUpdatesStay(t *testing.T) {
	for seed := range uint64(*updateSeeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startKeyedFleet(t, 1)
				tenants := f.pipelines(2)
				w := &updateWorld{
					updater: tenants[0].addKey(client.NewTSIGKey{Name: "dhcp"}), neighbour: updater{pipeline: tenants[1]},
					random: rand.New(rand.NewPCG(seed, 0)), sets: map[string][]string{},
				}
				for _, hold := range w.random.Perm(3) {
					w.round(hold != 0, hold != 1)
				}
			})
		})
	}
}

type updateWorld struct {
	updater
	neighbour updater
	random    *rand.Rand
	count     int
	// sets holds the TXT values that each name must have in the end, oldest first.
	sets map[string][]string
	// free holds the names without a draft.
	free    []string
	waiting []string // the changes to cancel at the end of the round
}

func (w *updateWorld) round(trial, freeze bool) {
	f := w.f
	f.t.Logf("trial %t, freeze %t", trial, freeze)
	w.free, w.waiting = []string{"a", "b", "c", "d", "e"}, nil
	for _, name := range w.free {
		w.add(w.updater, name)
		w.add(w.updater, name)
	}
	w.settled()
	for _, name := range w.free[:2] { // a draft that is gone must leave no trace
		w.saveText(name)
	}
	f.Must(w.admin.Discard(f.t.Context(), w.zone, client.DiscardRequest{}))
	var id string
	if trial {
		f.Must(w.neighbour.admin.Discard(f.t.Context(), w.neighbour.zone, client.DiscardRequest{}))
		w.neighbour.saveText(w.fresh())
		id = f.StartRollout(window(20*time.Minute, 10*time.Minute))
		elapse(5 * time.Second)
	}
	if freeze {
		f.gdn(exitGood, "change", "freeze")
	}
	steps := []func(){w.saveAddition, w.saveRemoval, w.saveOperation, w.revokeKey, w.queueConflict}
	for _, i := range w.random.Perm(len(steps)) {
		w.add(w.updater, w.pick())
		steps[i]()
		elapse(time.Duration(w.random.IntN(20)) * time.Second)
	}
	w.queueApply()
	for _, change := range w.waiting {
		f.gdn(exitGood, "change", "cancel", change)
	}
	if trial {
		w.neighbour.revertTrial(id)
	}
	if freeze {
		f.gdn(exitGood, "change", "resume")
	}
	elapse(untilFolded)
	f.gdn(exitGood, "apply", "--zone", w.zone, "--accept-disruption", "--wait")
	for name, values := range w.sets {
		w.everyNodeHas(name, slices.Sorted(slices.Values(values))...)
	}
}

func (w *updateWorld) fresh() string {
	w.count++
	return fmt.Sprintf("v%03d", w.count)
}

func (w *updateWorld) pick() string { return w.free[w.random.IntN(len(w.free))] }

// expect returns a new value that a name must have from now on.
func (w *updateWorld) expect(name, source string) string {
	value := w.fresh()
	w.f.t.Logf("%s adds %s to %s", source, value, name)
	w.sets[name] = append(slices.Clone(w.sets[name]), value)
	return value
}

func (w *updateWorld) add(by updater, name string) {
	by.want("NOERROR", "add "+name+" TXT "+w.expect(name, "key "+by.key.Name))
}

// moveOne replaces the oldest value of a name by an update, and reserves that name for a draft.
func (w *updateWorld) moveOne() (name string) {
	name = w.pick()
	w.free = slices.DeleteFunc(w.free, func(n string) bool { return n == name })
	old := w.sets[name][0]
	w.sets[name] = w.sets[name][1:]
	w.want("NOERROR", "remove "+name+" TXT "+old, "add "+name+" TXT "+w.expect(name, "a move from "+old))
	return name
}

func (w *updateWorld) save(name string) {
	edit := client.RecordEdit{Name: name, Type: "TXT", Content: w.expect(name, "an editor")}
	w.f.Must(w.admin.AddRecord(w.f.t.Context(), w.zone, edit))
}

func (w *updateWorld) saveAddition() { w.save(w.moveOne()) }

func (w *updateWorld) saveRemoval() {
	name := w.moveOne()
	editor, _ := w.as(w.fresh(), "editor", nil)
	editor.gdn(exitGood, "record", "rm", w.zone, name, "TXT", w.sets[name][0])
	w.sets[name] = w.sets[name][1:]
}

func (w *updateWorld) saveOperation() {
	name := w.moveOne()
	set := changeSet(op("add", name, "TXT", w.expect(name, "a saved operation")))
	set.Publish = new(false)
	w.f.Must(w.ChangeZone(w.f.t.Context(), w.zone, set))
}

func (w *updateWorld) revokeKey() {
	old := w.addKey(client.NewTSIGKey{Name: w.fresh()})
	w.add(old, "revoked")
	w.f.Must(w.RevokeTSIGKey(w.f.t.Context(), w.zone, old.key.Name))
}

// queueConflict sends a lease for the name of a waiting CNAME. It may be refused, but not lost.
func (w *updateWorld) queueConflict() {
	name := "lease-" + w.fresh()
	w.waiting = append(w.waiting, w.send(changeSet(op("set", name, "CNAME", "www."+w.zone+"."))).ID)
	w.sets[name] = nil
	if w.exchange(w.f.Nodes[0], "absent "+name+" TXT", "add "+name+" TXT lease") == "NOERROR" {
		w.sets[name] = []string{"lease"}
	}
}

// queueApply updates a set whose draft waits in an apply, which is cancelled later.
func (w *updateWorld) queueApply() {
	const name = "applied"
	w.save(name)
	w.f.gdn(exitGood, "apply", "--safe", "--zone", w.zone, "--wait=false")
	w.waiting = append(w.waiting, w.last().ID)
	w.add(w.updater, name)
}
