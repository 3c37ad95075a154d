package console

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

var errUndoNeedsRollback = problem(http.StatusConflict, "Nothing was published. Replay cannot evaluate this undo, so roll back from the History page instead.")

// undoEntry confirms and carries out the undo of a timeline entry, in whatever state it is.
func undoEntry(r *request) error {
	e, err := r.entry()
	if err != nil {
		return err
	}
	const title = "Undo a change"
	preview, err := r.undo(e, client.UndoRequest{DryRun: true})
	partial := partialEffect(err)
	if partial != nil { // the page shows the undo of the rest, with a box for what stays
		preview, err = r.undo(e, client.UndoRequest{DryRun: true, Accept: []string{partial.Accept}})
	}
	if err != nil {
		refused := *r.explain(err)
		refused.Detail = Capitalize(describe.ForChange(refused.Code).For(refused.Detail, refused.Cause))
		return r.page(title, undoPage(r, e, nil, nil, nil, &refused))
	}
	if preview.Action == client.UndoNothing {
		return r.page(title, undoPage(r, e, preview, nil, nil, nil))
	}
	agreed, err := undoConsent(r, preview)
	if err != nil {
		return err
	}
	if partial != nil {
		agreed.findings = append(agreed.findings, *partial)
	}
	var in client.UndoRequest
	f := form.New("undo", "Undo")
	if preview.Action == client.UndoRevert {
		f.Add(form.Bind("message", "Message", &in.Message).Stretch().Example("Why this is undone"))
	}
	f.Danger, f.Cancel = true, r.entryURL(e, "")
	var result *client.UndoResult
	// A change that has moved on since the page was shown needs another confirmation.
	if r.submitPlan(f, preview.Action+agreed.plan.PlanHash, func() error {
		return agreed.publish(true, func(g grant) (err error) {
			in.Accept = g.effects
			if g.disruption {
				result, err = r.revertDisruptively(e, in)
				return err
			}
			result, err = r.undo(e, in)
			return err
		})
	}) {
		if result.Change != nil {
			return r.redirect(changeURL(result.Change.ID), "")
		}
		return r.redirect(r.entryURL(e, ""), undoNotice(result))
	}
	agreed.addBoxes(f)
	return r.page(title, undoPage(r, e, preview, agreed, f, nil))
}

// partialEffect returns the effect with which a conflict offers to undo the rest of a change, or nil.
func partialEffect(err error) *client.ImpactEffect {
	e, ok := errors.AsType[*client.Error](err)
	if !ok || len(e.Effects) == 0 || e.Effects[0].Kind != evidence.KindPartial {
		return nil
	}
	return &e.Effects[0]
}

// undo sends an undo of e. An undo needs the right to publish, so users without it cancel instead.
func (r *request) undo(e *client.TimelineEntry, in client.UndoRequest) (*client.UndoResult, error) {
	in.Change = e.ID
	result, err := r.api.Undo(r.ctx, in)
	mayCancel := e.State == client.ChangeQueued && e.CanUndo
	if !mayCancel || !isStatus(err, http.StatusForbidden) {
		return result, err
	}
	result = &client.UndoResult{Target: e.Change, Action: client.UndoCancel}
	if in.DryRun {
		return result, nil
	}
	return result, errorOf(r.api.CancelChange(r.ctx, e.ID))
}

// revertDisruptively reverts a change that replay cannot evaluate, as after a restore of the database.
// An undo accepts only single effects.
func (r *request) revertDisruptively(e *client.TimelineEntry, in client.UndoRequest) (*client.UndoResult, error) {
	if e.Change == nil {
		return nil, errUndoNeedsRollback
	}
	reverted, err := r.api.RevertChange(r.ctx, e.ID, client.RevertRequest{
		Message: in.Message, Accept: in.Accept, AcceptDisruption: true, AcceptRolledBack: r.can(operator),
	})
	if err != nil {
		return nil, err
	}
	return &client.UndoResult{Action: client.UndoRevert, Change: reverted.Change}, nil
}

// undoConsent returns what the user must accept for the dry run of an undo. Only a revert has a plan.
func undoConsent(r *request, preview *client.UndoResult) (*consent, error) {
	p := cmp.Or(preview.Plan, new(client.Plan))
	if r.can(operator) { // an operator's undo implies consent to a repetition
		for i := range p.Zones {
			p.Zones[i].Repeat = ""
		}
	}
	agreed := &consent{r: r, plan: p, isUndo: true, run: func() (*client.Impact, error) { return p.Impact, nil }}
	agreed.replay()
	return agreed, agreed.loadFindings()
}

// undoEffect says what confirming an undo will do.
func undoEffect(preview *client.UndoResult) string {
	if preview.Action == client.UndoRevert {
		pace := cmp.Or(preview.Cause, preview.Detail, "it needs no trial")
		return "This publishes a change that reverses the edits in the live and the saved zone. Later changes stay. " + Capitalize(pace) + "."
	}
	return map[string]string{
		client.UndoCancel:   "The change is still waiting. This takes it out of the queue.",
		client.UndoEndTrial: "The change is in a rollout. This ends it, and nodes return to the live version. Other changes of the rollout go back to the queue.",
	}[preview.Action]
}

func undoNotice(result *client.UndoResult) string {
	notice := cmp.Or(map[string]string{
		client.UndoCancel: "The change is cancelled.", client.UndoEndTrial: "The rollout of the change has ended.",
	}[result.Action], "There was nothing to undo.")
	detail := cmp.Or(result.Cause, result.Detail)
	return notice + pick(detail != "", " "+Capitalize(detail)+".", "")
}
