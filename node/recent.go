package node

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/seal"
)

// recentSlots is how many confirmed snapshots a node stores, including the current one.
const recentSlots = 5

// compareActivations orders activations from oldest to newest.
func compareActivations(a, b seal.Activation) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Generation, b.Generation))
}

// confirmed returns the names of the confirmed snapshots' files, newest first. The state file does
// not list them, so that earlier releases can read it.
func (f *slotFiles) confirmed() []string {
	names, _ := f.dir.Names() // sweep reports an unreadable directory
	positions := map[string]seal.Activation{}
	var slots []string
	for _, name := range names {
		var act seal.Activation
		if _, err := fmt.Sscanf(name, slotPrefix+"%d-%d", &act.Epoch, &act.Generation); err == nil {
			positions[name] = act
			slots = append(slots, name)
		}
	}
	slices.SortFunc(slots, func(a, b string) int { return compareActivations(positions[b], positions[a]) })
	return slots
}

// sweep deletes the snapshots that the node no longer needs.
func (a *Agent) sweep() {
	recent := a.files.confirmed()
	// A slot beyond the current one was never served, or was signed by a key that has been revoked.
	if i := slices.Index(recent, a.state.Current); i > 0 {
		recent = recent[i:]
	}
	keep := append(a.state.files(), recent[:min(len(recent), recentSlots)]...)
	if a.hold != nil {
		keep = append(keep, a.hold.on.slot(), slotName(a.hold.over))
	}
	a.files.sweep(keep)
}

// earlier returns the stored, confirmed activations that precede the installed one and have other
// content, newest first. It skips those that are damaged or whose key is no longer trusted.
func (a *Agent) earlier() (found []seal.Activation) {
	installed := a.served.Activation()
	for _, name := range a.files.confirmed() {
		e, _, err := a.files.open(name)
		if err != nil {
			continue
		}
		act, _, err := seal.VerifyActivation(e.Activation, a.cfg.Keys)
		if err != nil || slotName(act) != name {
			continue
		}
		if compareActivations(act, installed) < 0 && act.ContentHash != installed.ContentHash {
			found = append(found, act)
		}
	}
	return found
}

// openStored reads and verifies the named snapshot. It shares unchanged zones with base, which may be
// nil.
func (a *Agent) openStored(name string, base *installed) (*installed, error) {
	e, payload, err := a.files.read(name)
	if err != nil {
		return nil, err
	}
	art := e.artefact(payload)
	v, err := seal.Open(art, a.cfg.Keys, base.snapshot())
	if err != nil {
		return nil, fmt.Errorf("slot %s: %w", name, err)
	}
	return newInstalled(v, art.Activation, art.Sealed), nil
}
