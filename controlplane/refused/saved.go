package refused

import (
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/zone"
)

// Saved returns the subjects of the refused edits that are still saved. Both zones must be in the form
// that nodes serve, and either may be nil.
func Saved(live, next *zone.Zone, all []Edit) ([]string, error) {
	draft, err := between(live, next)
	if err != nil {
		return nil, err
	}
	var subjects []string
	for _, e := range all {
		isSaved, err := draft.includes(e)
		if err != nil {
			return nil, err
		}
		if isSaved {
			subjects = append(subjects, e.Subjects...)
		}
	}
	return draft.about(subjects).subjects(), nil
}

// Repeated returns the subjects whose saved edits repeat a part of an undone change. undone has the
// fingerprints of each such change. A rollback does not say which part did the harm, so all of them count.
func Repeated(live, saved *zone.Zone, undone [][]byte) (subjects []string, _ error) {
	draft, err := between(live.Served(), saved.Served())
	if err != nil {
		return nil, err
	}
	bySubject := map[string][]change.Edit{}
	for _, e := range draft.edits {
		subject := draft.subjectOf(e.Item)
		bySubject[subject] = append(bySubject[subject], e)
	}
	fingerprints := slices.Concat(undone...)
	for subject, own := range bySubject {
		repeats, err := (&pending{apex: draft.apex, edits: own}).repeats(fingerprints)
		if err != nil {
			return nil, err
		}
		if repeats {
			subjects = append(subjects, subject)
		}
	}
	slices.Sort(subjects)
	return subjects, nil
}
