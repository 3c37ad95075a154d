package change

import (
	"slices"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// A rollback does not touch the saved zone, which therefore keeps the values that were undone. Such a
// leftover differs from the live value as a draft does, but nobody intends to publish it. Any change
// may replace it.

const valuePrintSize = 8

type valuePrint [valuePrintSize]byte

// Leftovers holds the values of one zone's items that were undone.
type Leftovers map[valuePrint]bool

// ValuesAfter returns fingerprints of the values that the edits give to their items.
func ValuesAfter(edits []Edit) ([]byte, error) {
	prints := make([]byte, 0, len(edits)*valuePrintSize)
	for _, e := range edits {
		print, err := e.printOf(e.After)
		if err != nil {
			return nil, err
		}
		prints = append(prints, print[:]...)
	}
	return prints, nil
}

// Add adds a result of ValuesAfter.
func (l Leftovers) Add(prints []byte) {
	for ; len(prints) >= valuePrintSize; prints = prints[valuePrintSize:] {
		l[valuePrint(prints)] = true
	}
}

// printOf identifies an item together with what nodes would serve of v.
func (i Item) printOf(v Value) (valuePrint, error) {
	served, err := i.served(v)
	if err != nil {
		return valuePrint{}, err
	}
	if !served.Exists() {
		served = Value{} // an empty list of records would be encoded differently
	}
	text, err := model.Encode(Edit{Item: i, After: served})
	sum := blake3.Sum256(text)
	return valuePrint(sum[:]), err
}

// isLeftover reports whether v, the saved value of an item, is one that was undone.
func (z *Zone) isLeftover(i Item, v Value) (bool, error) {
	leftovers, err := z.Leftovers()
	if len(leftovers) == 0 || err != nil {
		return false, err
	}
	print, err := i.printOf(v)
	return leftovers[print], err
}

// fitSaved is like Fit for the saved zone, but replaces leftovers instead of conflicting with them.
func (z *Zone) fitSaved(edits []Edit) (saves []Edit, conflicts []string, err error) {
	saved := ItemsOf(z.Saved)
	for _, e := range edits {
		current, err := saved.Get(e.Item)
		if err != nil {
			return nil, nil, err
		}
		save, ok := e.Rebase(current)
		if !ok {
			ok, err = z.isLeftover(e.Item, current)
			if err != nil {
				return nil, nil, err
			}
		}
		if !ok {
			conflicts = append(conflicts, e.Item.String())
		} else if !save.Before.Equal(save.After) {
			saves = append(saves, save)
		}
	}
	displaced, err := z.displacedLeftovers(edits, saved)
	return append(saves, displaced...), conflicts, err
}

// displacedLeftovers returns the edits that remove from the saved zone the leftovers that cannot
// share a name with the new records, such as a CNAME that was rolled back.
func (z *Zone) displacedLeftovers(edits []Edit, saved *Items) (removals []Edit, err error) {
	edited := func(i Item) bool {
		isItem := func(e Edit) bool { return e.Item == i }
		return slices.ContainsFunc(edits, isItem) || slices.ContainsFunc(removals, isItem)
	}
	for _, e := range edits {
		if !e.IsRecords() || !e.After.Exists() {
			continue
		}
		for _, rival := range saved.Rivals(e.Item) {
			if edited(rival) {
				continue
			}
			current, _ := saved.Get(rival) // only objects can fail
			isLeftover, err := z.isLeftover(rival, current)
			if err != nil {
				return nil, err
			}
			if isLeftover {
				removals = append(removals, Edit{Item: rival, Before: current})
			}
		}
	}
	return removals, nil
}

// Rivals returns the record sets that cannot exist together with the set i, because they have its
// name and either is a CNAME.
func (s *Items) Rivals(i Item) (rivals []Item) {
	all, _ := s.Get(Item{Name: i.Name, Type: AnyType}) // only objects can fail
	for _, r := range all.Records {
		eitherIsCNAME := r.Type == zone.TypeCNAME || i.Type == zone.TypeCNAME
		if r.Type != i.Type && eitherIsCNAME {
			rivals = append(rivals, SetOf(r))
		}
	}
	return slices.Compact(rivals)
}

// Unpublished returns the edits from the live to the saved zone, divided into drafts and leftovers.
func (z *Zone) Unpublished() (drafts, leftovers []Edit, _ error) {
	if z.Saved == nil {
		return nil, nil, nil
	}
	edits, err := Between(z.liveItems().zone.Served(), z.Saved.Served())
	if err != nil {
		return nil, nil, err
	}
	for _, e := range edits {
		isLeftover, err := z.isLeftover(e.Item, e.After)
		switch {
		case err != nil:
			return nil, nil, err
		case isLeftover:
			leftovers = append(leftovers, e)
		default:
			drafts = append(drafts, e)
		}
	}
	return drafts, leftovers, nil
}
