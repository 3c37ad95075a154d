package publishcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

// needsSecondPerson reports whether the control plane will refuse the plan to this caller. Their consent
// to its effects would not help.
func needsSecondPerson(p *client.Plan) bool {
	return slices.ContainsFunc(p.Warnings, func(w plan.Problem) bool { return w.Code == client.CodeReviewRequired })
}

// omitsProtection is like needsSecondPerson for a plan that leaves out a saved protection.
func omitsProtection(p *client.Plan) bool {
	return slices.ContainsFunc(p.Warnings, func(w plan.Problem) bool { return w.Code == change.CodeExposure })
}

// noteColleagues names the colleagues whose saved edits a plan would publish.
func (a *Publisher) noteColleagues(p *client.Plan) {
	if a.JSON || needsSecondPerson(p) {
		return
	}
	zones := 0
	for _, z := range p.Zones {
		if len(z.Colleagues) == 0 {
			continue
		}
		zones++
		if zones <= MaxEditLines {
			a.Notef("note: this includes edits of %s that %s saved\n", z.Name.String(), strings.Join(z.Colleagues, " and "))
		}
	}
	if more := zones - MaxEditLines; more > 0 {
		a.Notef("note: others have also edited %s; gdn plan -v names them\n", cmdutil.Count(more, "more zone"))
	}
}

// confirmColleagues asks a person who is about to publish their own edits whether they mean those of other
// users too. The control plane only names those, because an operator's script must be able to publish them.
func (a *Publisher) confirmColleagues(ctx context.Context, p *client.Plan, f ApplyFlags) error {
	hasConsented := f.AcceptDisruption || f.ExpectedContentHash != "" || len(f.accept) > 0
	canAsk := a.Interactive() && !a.JSON
	if hasConsented || !canAsk || needsSecondPerson(p) {
		return nil
	}
	var hasOwn, hasOthers bool
	for _, z := range p.Zones {
		for _, editor := range z.EditedBy {
			isOther := slices.Contains(z.Colleagues, editor)
			hasOwn = hasOwn || !isOther
			hasOthers = hasOthers || isOther
		}
	}
	if !hasOwn || !hasOthers || a.Prompter(ctx)("Publish your colleagues' edits too?") {
		return nil
	}
	return cmdutil.Hint(errors.New("the plan has edits of colleagues; nothing was published"),
		"to publish only your edit, repeat the command that made it with --now")
}

func isColleaguesEdit(e client.ImpactEffect) bool { return e.Code == evidence.CodeColleagueEdits }

// requiresReview reports whether the caller's workspace is known to require a second person.
func requiresReview(ctx context.Context, c *client.Client) bool {
	me, err := c.Whoami(ctx)
	return err == nil && me.RequireReview && me.Role != "viewer"
}

// referToReview replaces the hint for an editor who may not publish, where review is the way to do that.
func (a *Publisher) referToReview(ctx context.Context, c *client.Client, scope *client.Scope, err error) error {
	if !cmdutil.RefusalOf(err).NothingHere() || !requiresReview(ctx, c) {
		return err
	}
	zones := model.Given(scope, client.Scope{}).Zones
	if status, err := c.Config(ctx); err == nil && zones == nil {
		for _, z := range status.Zones.Items {
			if z.State == model.ZonePending {
				zones = append(zones, z.Name)
			}
		}
	}
	if len(zones) != 1 { // some may have only the drafts of others
		zones = []string{"ZONE"}
	}
	denied := *cmdutil.RefusalOf(err)
	denied.Detail = "this token does not have the required permission, and the workspace requires review"
	return cmdutil.Hint(&denied, "%s", a.Offer(remedy.RequestReview, remedy.ReviewCommand(zones[0])))
}

// endOfRequest describes the outcome of the recent review request with a hash, or returns "".
func endOfRequest(ctx context.Context, c *client.Client, hash string) string {
	recent := RecentReviews(ctx, c)
	i := slices.IndexFunc(recent, func(r client.Review) bool { return r.PlanHash == hash })
	if i < 0 || recent[i].State == client.ReviewOpen {
		return ""
	}
	r := recent[i]
	text := fmt.Sprintf(" Its review request %s is %s", shortid.Of(r.ID), r.State)
	if r.Reason != "" {
		text += ": " + r.Reason
	}
	if r.DecidedBy != "" {
		text += " (by " + r.DecidedBy + ")"
	}
	return text + "."
}
