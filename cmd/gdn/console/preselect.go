package console

import (
	"errors"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxPreselected is the number of zones that the API lets one plan name.
const maxPreselected = 1000

// A preselection is what an operator publishes by default, if that is not every pending zone.
type preselection struct {
	zones    []string           // IDs
	withheld map[zone.ID]string // the reason for each of the others
}

// wantsPreselection reports whether an operator has left the choice of zones to the page.
func (r *request) wantsPreselection() bool {
	return r.can(operator) && len(r.namedZones()) == 0 && r.param("choose") == "" && r.param("all") == ""
}

// preselect leaves out of the default selection the zones that need a deliberate choice: those whose
// publication gives a name away, and the drafts that another workspace publishes or reviews.
func (r *request) preselect(all *client.Plan) error {
	s := &preselection{withheld: map[zone.ID]string{}}
	// The operator's own workspace is theirs to publish, and a deleted one has no admins.
	adminsPublish := map[string]bool{"": false, pick(r.can(editor), r.user.WorkspaceName, ""): false}
	reviews := map[string]bool{}
	for _, z := range all.Zones {
		if _, known := adminsPublish[z.Workspace]; !known {
			setting, err := r.api.AdminPublish(r.ctx, z.Workspace)
			if err != nil {
				return err
			}
			policy, err := r.api.ReviewPolicy(r.ctx, z.Workspace)
			if err != nil {
				return err
			}
			adminsPublish[z.Workspace], reviews[z.Workspace] = setting.Enabled, policy.Required
		}
		switch {
		case z.Unverified:
			s.withheld[z.ID] = "unverified"
		case adminsPublish[z.Workspace]:
			s.withheld[z.ID] = "its admins publish"
		case reviews[z.Workspace]:
			s.withheld[z.ID] = "it requires review"
		case len(s.zones) < maxPreselected:
			s.zones = append(s.zones, string(z.ID))
		}
	}
	if len(s.withheld) > 0 {
		r.preselected = s
	}
	return nil
}

// selectsEverything reports whether the review covers all pending zones.
func (r *request) selectsEverything() bool {
	return r.preselected == nil && len(r.namedZones()) == 0 && r.param("choose") == ""
}

// selects reports whether the review covers a pending zone.
func (r *request) selects(z plan.ZoneChange) bool {
	if r.preselected != nil {
		return slices.Contains(r.preselected.zones, string(z.ID))
	}
	return r.selectsEverything() || slices.Contains(r.namedZones(), z.Name.String())
}

// zoneNote names a pending zone's workspace, and why the zone needs a deliberate choice.
func (r *request) zoneNote(z plan.ZoneChange) string {
	reason := pick(z.Unverified, "unverified", "")
	if r.preselected != nil {
		reason = r.preselected.withheld[z.ID]
	}
	return z.Workspace + pick(reason == "", "", ", "+reason)
}

// askToGiveNames adds a box to f for each unverified zone of p, because publishing it verifies it
// permanently. It returns a function that reports whether the submission has ticked them all.
func askToGiveNames(f *form.Form, p *client.Plan) (agreed func() bool) {
	var ticked, needed []string
	field := form.Bind(fieldGive, "I give these names away without a proof", &ticked)
	for _, z := range p.Zones {
		if z.Unverified {
			field.Choose(string(z.ID), z.Name.String()+" to workspace "+z.Workspace)
			needed = append(needed, string(z.ID))
		}
	}
	if needed != nil {
		f.Add(field.Stretch().Hint("Nobody else can then add a zone of that name, even with a proof."))
	}
	return func() bool {
		missing := slices.ContainsFunc(needed, func(id string) bool { return !slices.Contains(ticked, id) })
		if missing {
			f.Reject(fieldGive, errors.New("nothing was published; tick each name, or leave its zone out"))
		}
		return !missing
	}
}
