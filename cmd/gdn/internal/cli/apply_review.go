package cli

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

// needsSecondPerson reports whether the control plane will refuse the plan to this caller. Their consent
// to its effects would not help.
func needsSecondPerson(p *api.Plan) bool {
	return slices.ContainsFunc(p.Warnings, func(w plan.Problem) bool { return w.Code == client.CodeReviewRequired })
}

// confirmDrafts names the colleagues whose saved edits a plan would publish, and asks at a terminal.
// Whoever passes --expect has already chosen those edits.
func (a *app) confirmDrafts(ctx context.Context, c *api.Client, p *api.Plan, f *applyFlags) error {
	hasEditors := slices.ContainsFunc(p.Zones, func(z plan.ZoneChange) bool { return len(z.EditedBy) > 0 })
	if !hasEditors || a.json || needsSecondPerson(p) {
		return nil
	}
	me, err := c.Whoami(ctx)
	if err != nil {
		return err
	}
	zones := 0
	for _, z := range p.Zones {
		others := colleaguesAmong(z.EditedBy, me.Email)
		if len(others) == 0 {
			continue
		}
		zones++
		if zones <= maxEditLines {
			a.notef("note: this includes edits of %s that %s saved\n", z.Name.String(), strings.Join(others, " and "))
		}
	}
	if more := zones - maxEditLines; more > 0 {
		a.notef("note: others have also edited %s; gdn plan -v names them\n", count(more, "more zone"))
	}
	asks := zones > 0 && a.interactive() && !f.dryRun && f.ExpectedContentHash == ""
	if !asks || a.prompter(ctx)("Publish their edits?") {
		return nil
	}
	return hint(errors.New("nothing was published; all edits stay saved"),
		"select other zones with --zone; gdn review request ZONE prints a command that publishes only your edits")
}

// colleaguesAmong returns the addresses of the editors other than me.
func colleaguesAmong(editors []string, me string) (others []string) {
	for _, editor := range editors {
		user := model.HoldersOfActor(editor).User
		if user != "" && user != me && !slices.Contains(others, user) {
			others = append(others, user)
		}
	}
	return others
}
