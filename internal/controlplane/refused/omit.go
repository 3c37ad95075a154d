package refused

import (
	"slices"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/zone"
)

// Omit returns a saved zone without those refused edits that do not concern the site host, and the
// subjects that it has left out. live must be in its saved form too.
func Omit(live, saved *zone.Zone, all []Edit, host string) (_ *zone.Zone, subjects []string, _ error) {
	draft, err := between(live.Served(), saved.Served())
	if err != nil {
		return nil, nil, err
	}
	for _, e := range all {
		isSaved, err := draft.includes(e)
		if err != nil {
			return nil, nil, err
		}
		if isSaved {
			subjects = append(subjects, e.Subjects...)
		}
	}
	subjects = slices.DeleteFunc(subjects, func(subject string) bool { return subject == host })
	omitted := draft.about(subjects)
	if len(omitted.edits) == 0 {
		return saved, nil, nil
	}
	published := change.ItemsOf(live)
	var resets []change.Edit
	for _, e := range omitted.edits {
		value, err := published.Get(e.Item)
		if err != nil {
			return nil, nil, err
		}
		resets = append(resets, change.Edit{Item: e.Item, After: value})
	}
	rest, err := change.ItemsOf(saved).With(resets)
	return rest, omitted.subjects(), err
}
