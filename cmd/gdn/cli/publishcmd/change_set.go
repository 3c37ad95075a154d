package publishcmd

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// Publish sends one operation as a change set. part names its item for gdn discard.
func (w *changeWait) Publish(ctx context.Context, zoneName string, op client.Operation, part string, f ChangeFlags) error {
	a, c := w.a, w.c
	if a.Now {
		n := a.NewNowEdit(c, OperationEdit(zoneName, op), f)
		n.changeWait = w
		return n.Run(ctx)
	}
	set := client.ChangeSet{
		Operations: []client.Operation{op}, Message: f.message,
		Accept: f.Accept, AcceptDisruption: f.AcceptDisruption, AcceptRolledBack: f.acceptRolledBack, Override: f.Override,
	}
	var result *client.ChangeSetResult
	send := func() (err error) {
		result, err = c.ChangeZone(ctx, zoneName, set)
		return err
	}
	err := w.submit(ctx, f.Wait, send)
	if cmdutil.RefusalOf(err).Code == change.CodeDraft {
		if err := a.dropOwnDraft(ctx, c, zoneName, op, part, &f, err); err != nil {
			return err
		}
		set.Accept = f.Accept
		err = w.submit(ctx, f.Wait, send)
	}
	if needed := objectionsTo(ctx, c, zoneName, set, cmdutil.RefusalOf(err)); len(needed) > 0 {
		repair := func(checks []client.ImpactEffect) string { return a.removeChecksFirst(ctx, c, checks, "--now") }
		if stop, ok := errors.AsType[*EffectsError](a.checkRefusal(unaccepted(needed, f.Accept), repair)); ok {
			stop.shown = false
			return stop
		}
		set.Accept, err = a.ConsentInstead(ctx, err, needed, f.Accept)
		if err == nil {
			err = w.submit(ctx, f.Wait, send)
		}
	}
	if err != nil {
		return explainChange(err)
	}
	return w.conclude(ctx, f.Wait, &result.Change, result)
}

// objectionsTo returns all the effects that a refused change set on the safe path needs consent to.
func objectionsTo(ctx context.Context, c *client.Client, zoneName string, set client.ChangeSet, refusal *client.Error) []client.ImpactEffect {
	if set.AcceptDisruption {
		return nil
	}
	if slices.ContainsFunc(refusal.Effects, isRepetition) { // that is refused before replay
		set.DryRun = true
		if preview, err := c.ChangeZone(ctx, zoneName, set); err == nil && preview.Plan != nil {
			return neededConsent(preview.Plan, false)
		}
	}
	return refusal.Effects
}

// dropOwnDraft discards the saved edit of the item that op replaces, if that needs no consent.
// Otherwise it returns the conflict, with the colleagues who would lose work.
func (a *Publisher) dropOwnDraft(ctx context.Context, c *client.Client, zoneName string, op client.Operation, part string, f *ChangeFlags, conflict error) error {
	preview, err := c.Discard(ctx, zoneName, client.DiscardRequest{Only: &[]string{part}, DryRun: true})
	if err != nil {
		return conflict
	}
	if len(preview.Effects) > 0 {
		named := *cmdutil.RefusalOf(conflict)
		named.Detail = named.Cause + "; if it is dropped, " + strings.Join(preview.Warnings, ", and ")
		named.Cause = ""
		discard := remedy.Line(slices.Concat([]string{"discard", zoneName, part}, acceptFlags(preview.Effects))...)
		return cmdutil.Hint(&named, "ask them first; %s", remedy.Then(a.Offer(remedy.DropTheirs, discard), a.CommandWith(nil, nil)))
	}
	if op.Op != string(change.Set) { // any other operation would keep a part of the draft
		return conflict
	}
	if err := a.checkReplacement(ctx, c, OperationEdit(zoneName, op), f); err != nil {
		return explainChange(err)
	}
	_, err = c.Discard(ctx, zoneName, client.DiscardRequest{Only: &[]string{part}, IfFingerprint: preview.Fingerprint})
	if err == nil && !a.JSON {
		a.Notef("note: dropped your saved edit of %s, which this replaces\n", part)
	}
	return err
}

// checkReplacement returns the refusal that an edit would get after its draft is dropped. It adds a person's
// consent to f.
func (a *Publisher) checkReplacement(ctx context.Context, c *client.Client, e client.Edit, f *ChangeFlags) error {
	e.DryRun = true
	n := a.NewNowEdit(c, e, *f)
	result, err := c.PublishEdit(ctx, n.edit)
	if err != nil {
		return err
	}
	if why := result.Refusal; why != nil && (why.Code == change.CodeProblems || why.Code == change.CodeReview) {
		return refusalError(why)
	}
	hasBlanketConsent := f.AcceptDisruption || f.acceptRolledBack
	if result.Plan == nil || hasBlanketConsent {
		return nil
	}
	n.result = *result
	err = n.checkBeforeDiscard(ctx)
	f.Accept = n.edit.Accept
	return err
}
