package publishcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
)

// consentToSync returns the consent to the effects of a dry run, or the refusal.
func (a *Publisher) consentToSync(ctx context.Context, diff *client.SyncResult, f syncFlags) (accepted []string, err error) {
	needed := diff.Effects
	if f.publish && diff.Plan != nil && !needsSecondPerson(diff.Plan) {
		needed = syncEffects(diff.Effects, diff.Plan)
	}
	refusal := filesRefusal(diff, f)
	if f.dryRun && refusal == nil { // harm alone does not fail a dry run
		return nil, nil
	}
	missing := unaccepted(needed, f.accept)
	err = a.checkRefusal(missing, editChecksInFile)
	switch {
	case err != nil:
	case f.dryRun:
		err = stoppedBy(refusal, missing)
	case refusal != nil:
		accepted, err = a.ConsentInstead(ctx, refusal, needed, f.accept)
	default:
		accepted, err = a.consentTo(ctx, "sync", needed, f.accept)
	}
	if stop, ok := errors.AsType[*EffectsError](err); ok && refusal != nil {
		stop.shown = stop.declined
		// The origin that a deploy has left is usually stopped, and starting it again is no repair.
		stop.Repair = cmp.Or(gitops.ReversalFix(missing), stop.Repair)
	}
	return accepted, err
}

// syncEffects returns the effects of a sync's files, followed by the others of its plan, which may be nil.
func syncEffects(ofFiles []client.ImpactEffect, plan *client.Plan) []client.ImpactEffect {
	if plan == nil {
		return ofFiles
	}
	isListed := func(e client.ImpactEffect) bool { return slices.Contains(ofFiles, e) }
	return slices.Concat(ofFiles, slices.DeleteFunc(neededConsent(plan, false), isListed))
}

// reversalsIn returns the effects with which files reverse what was edited since the last sync.
func reversalsIn(effects []client.ImpactEffect) []client.ImpactEffect {
	return slices.DeleteFunc(slices.Clone(effects), func(e client.ImpactEffect) bool { return !gitops.IsReversal(e) })
}

// filesRefusal words the refusal for the effects of the files that are not accepted, or returns nil. To a
// dry run, a reversal is drift, so only a removal fails it.
func filesRefusal(diff *client.SyncResult, f syncFlags) error {
	missing := unaccepted(diff.Effects, f.accept)
	reversals := len(reversalsIn(missing))
	switch removes := reversals < len(missing); {
	case removes && len(diff.NeedPrune) > 0:
		return fmt.Errorf("%w from %s; nothing was changed", gitops.ErrPruneRequired, cmdutil.Join(diff.NeedPrune))
	case removes:
		return fmt.Errorf("%w; nothing was changed", gitops.ErrMassRemoval)
	case reversals > 0 && !f.dryRun:
		detail := fmt.Sprintf("The files would reverse %s made since the last sync; nothing was changed.", cmdutil.Count(reversals, "edit"))
		return &client.Error{Status: http.StatusConflict, Code: change.CodeConsent, Detail: detail}
	}
	return nil
}

// printReversals completes the output of a dry run. The impact of a plan has listed its own reversals.
func (a *Publisher) printReversals(diff *client.SyncResult) {
	reversals := reversalsIn(diff.Effects)
	if len(reversals) == 0 || a.JSON {
		return
	}
	unlisted := reversals
	if diff.Plan != nil {
		unlisted = slices.DeleteFunc(slices.Clone(reversals), func(e client.ImpactEffect) bool { return slices.Contains(harmOf(diff.Plan), e) })
	}
	a.Write(a.PaintPlan(effectLines(unlisted)))
	a.Notef("note: to keep what was edited since the last sync, %s\n", gitops.ReversalFix(reversals))
}

// editChecksInFile is the repair of a sync for checkRefusal.
func editChecksInFile(checks []client.ImpactEffect) string {
	return fmt.Sprintf("repair what the check tests, or correct or remove settings.checks.%s in the file of %s", evidence.CheckName(checks[0]), checks[0].Zone)
}
