package edits

import (
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/mailpolicy"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// Reverted is one version of a zone, with and without the edits. Either is nil if it lacks the zone.
type Reverted struct{ Published, Held *zone.Zone }

// Revert takes the edits that are still live out of published, which may be nil. It fails if they
// cannot be separated from later ones. It checks nothing else; see Begin and Follow.
func (e *Zone) Revert(published *zone.Zone) (Reverted, error) {
	switch {
	case !e.anyIn(published):
		return Reverted{published, published}, nil
	case Same(published, e.after):
		return Reverted{published, e.before}, nil
	case e.after == nil:
		return Reverted{}, errors.New("the zone has been created again")
	case e.before == nil, e.before.ID != e.after.ID:
		return Reverted{}, errors.New("the change created the zone, which has been edited since")
	}
	states := e.byState(published)
	held, conflicts := states[zonediff.Live].Revert(published)
	if unclear := slices.Concat(states[zonediff.Unclear], conflicts); len(unclear) > 0 {
		return Reverted{}, fmt.Errorf("later edits of %s cannot be separated from the change", unclear[0].Object.Title())
	}
	return Reverted{published, held}, nil
}

// Replaced describes the edits that Revert skips, because published has a third value.
func (e *Zone) Replaced(published *zone.Zone) []string {
	if published == nil {
		return nil
	}
	return textsOf(e.byState(published)[zonediff.Replaced])
}

// validate returns the first problem of r.Held that no signed version has. Those have problems too,
// because a node lacks the control plane's context, such as the private addresses that it allows.
func (e *Zone) validate(r Reverted, in *snapshot.Snapshot) error {
	found := problemsOf(r.Held, in)
	if len(found) == 0 {
		return nil
	}
	excused := map[[2]string]bool{}
	for _, p := range slices.Concat(problemsOf(e.before, in), problemsOf(r.Published, in)) {
		excused[[2]string{p.Object, p.Code}] = true
	}
	for _, p := range found {
		if !excused[[2]string{p.Object, p.Code}] {
			return fmt.Errorf("%s would be invalid (%s)", p.Object, p.Message)
		}
	}
	return nil
}

func problemsOf(z *zone.Zone, live *snapshot.Snapshot) snapshot.Problems {
	in := snapshot.Input{Zones: []snapshot.ZoneInput{{Zone: z}}, Live: live, Now: live.Meta().CreatedAt}
	_, _, err := snapshot.Build(in, live.Meta())
	problems, _ := errors.AsType[snapshot.Problems](err) // Build has no other errors
	return problems
}

// validateMail fails if the revert breaks a later mail policy, as by restoring a second SPF record.
// A build only warns of that.
func (e *Zone) validateMail(r Reverted) error {
	for _, c := range mailpolicy.Compare(r.Published, r.Held, nil) {
		if c.Outcome != mailpolicy.Duplicated && c.Outcome != mailpolicy.Invalidated {
			continue
		}
		wasBroken := slices.ContainsFunc(mailpolicy.Compare(e.after, e.before, nil), func(old mailpolicy.Change) bool {
			return old.Name == c.Name && old.Outcome == c.Outcome
		})
		if !wasBroken {
			return fmt.Errorf("without the change, the %s of %s %s", c.Policy, c.Name, c.Text())
		}
	}
	return nil
}
