package node

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/seal"
)

// compareActivations orders activations from oldest to newest.
func compareActivations(a, b seal.Activation) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Generation, b.Generation))
}

// confirmed returns the names of the confirmed snapshots' files, newest first. The state file does
// not list them, so that earlier releases can read it.
func (f *slotFiles) confirmed() []string {
	names, _ := f.dir.Names() // sweep reports an unreadable directory
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, slotPrefix) })
	type slot struct {
		name              string
		epoch, generation uint64
	}
	slots := make([]slot, 0, len(names))
	for _, name := range names {
		first, second, _ := strings.Cut(strings.TrimPrefix(name, slotPrefix), "-")
		epoch, epochErr := strconv.ParseUint(first, 10, 64)
		generation, generationErr := strconv.ParseUint(second, 10, 64)
		if epochErr == nil && generationErr == nil {
			slots = append(slots, slot{name, epoch, generation})
		}
	}
	slices.SortFunc(slots, func(a, b slot) int {
		return cmp.Or(cmp.Compare(b.epoch, a.epoch), cmp.Compare(b.generation, a.generation))
	})
	sorted := make([]string, len(slots))
	for i, s := range slots {
		sorted[i] = s.name
	}
	return sorted
}

// stored returns the stored, confirmed activations that precede the installed one, newest first. It
// skips those that are damaged or whose key is no longer trusted.
func (a *Agent) stored() (found []seal.Activation) {
	if a.served == nil {
		return nil
	}
	for _, name := range a.files.confirmed() {
		act, ok := a.files.activation(name, a.cfg.Keys)
		if ok && compareActivations(act, a.served.Activation()) < 0 {
			found = append(found, act)
		}
	}
	return found
}

// earlier returns the stored activations whose content is not the installed one.
func (a *Agent) earlier() []seal.Activation {
	installed := a.served.Activation().ContentHash
	return slices.DeleteFunc(a.stored(), func(act seal.Activation) bool { return act.ContentHash == installed })
}

// openStored reads and verifies the named snapshot. It shares unchanged zones with base, which may be
// nil.
func (a *Agent) openStored(name string, base *installed) (*installed, error) {
	e, payload, err := a.files.read(name)
	if err != nil {
		return nil, err
	}
	art := e.artefact(payload)
	v, err := base.opener().Open(art, a.cfg.Keys, base.snapshot())
	if err != nil {
		return nil, fmt.Errorf("slot %s: %w", name, err)
	}
	return newInstalled(v, art.Activation, art.Sealed), nil
}
