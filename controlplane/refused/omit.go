package refused

import (
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/zone"
)

// Stopped lists the edits of a zone that were not published, or did not stay live.
type Stopped struct {
	Refused []Edit
	// Undone has the fingerprints of each change that was rolled back or reverted.
	Undone [][]byte
}

// IsEmpty reports whether both lists are empty.
func (s Stopped) IsEmpty() bool { return len(s.Refused) == 0 && len(s.Undone) == 0 }

// refusedSubjects returns the subjects of those refused edits that p contains.
func (p *pending) refusedSubjects(all []Edit) (subjects []string, _ error) {
	for _, e := range all {
		isSaved, err := p.includes(e)
		if err != nil {
			return nil, err
		}
		if isSaved {
			subjects = append(subjects, e.Subjects...)
		}
	}
	return subjects, nil
}

// repeating returns the subjects whose edits repeat a part of an undone change. A rollback does not say
// which part did the harm, so all of them count.
func (p *pending) repeating(undone [][]byte) (subjects []string, _ error) {
	if len(undone) == 0 {
		return nil, nil
	}
	bySubject := map[string][]change.Edit{}
	for _, e := range p.edits {
		subject := p.subjectOf(e.Item)
		bySubject[subject] = append(bySubject[subject], e)
	}
	fingerprints := slices.Concat(undone...)
	for subject, own := range bySubject {
		repeats, err := (&pending{apex: p.apex, edits: own}).repeats(fingerprints)
		if err != nil {
			return nil, err
		}
		if repeats {
			subjects = append(subjects, subject)
		}
	}
	return subjects, nil
}

// Saved returns the subjects of the refused edits that are still saved. Both zones must be in the form
// that nodes serve, and either may be nil.
func Saved(live, next *zone.Zone, all []Edit) ([]string, error) {
	draft, err := between(live, next)
	if err != nil {
		return nil, err
	}
	subjects, err := draft.refusedSubjects(all)
	return draft.about(subjects).subjects(), err
}

// Omit returns a saved zone without those stopped edits that do not concern the site host, and the
// subjects that it has left out. live must be in its saved form too.
func Omit(live, saved *zone.Zone, stopped Stopped, host string) (_ *zone.Zone, subjects []string, _ error) {
	draft, err := between(live.Served(), saved.Served())
	if err != nil {
		return nil, nil, err
	}
	subjects, err = draft.refusedSubjects(stopped.Refused)
	if err != nil {
		return nil, nil, err
	}
	repeated, err := draft.repeating(stopped.Undone)
	if err != nil {
		return nil, nil, err
	}
	subjects = slices.DeleteFunc(append(subjects, repeated...), func(subject string) bool { return subject == host })
	omitted := draft.about(subjects)
	if len(omitted.edits) == 0 {
		return saved, nil, nil
	}
	rest, err := change.TakeItems(saved, live, omitted.edits)
	return rest, omitted.subjects(), err
}
