package publishcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
)

// consentToSync completes a request with the consent to its removals and its harm, or returns the refusal.
//
// Suppose that a file loses a record, and another zone has no file. Consent to that removal sets Prune and
// YesDelete, but also KeepZones, so the other zone stays. The dry run's fingerprints rule out any edit
// that was not shown.
func (a *Publisher) consentToSync(ctx context.Context, request *client.SyncRequest, diff *client.SyncResult, f syncFlags) (err error) {
	removals := removalsOf(diff)
	needed := removals
	if f.publish && diff.Plan != nil && !needsSecondPerson(diff.Plan) {
		needed = slices.Concat(removals, neededConsent(diff.Plan, false))
	}
	missing := unaccepted(needed, f.accept)
	removes := len(unaccepted(removals, f.accept)) > 0
	if f.dryRun && !removes { // harm alone does not fail a dry run
		return nil
	}
	if stop, ok := errors.AsType[*EffectsError](a.checkRefusal(missing, editChecksInFile)); ok {
		stop.shown = stop.shown && !removes
		return stop
	}
	var accepted []string
	switch {
	case f.dryRun:
		err = stoppedBy(removalRefusal(diff), missing)
	case removes:
		accepted, err = a.ConsentInstead(ctx, removalRefusal(diff), needed, f.accept)
	default:
		accepted, err = a.consentTo(ctx, "sync", needed, f.accept)
	}
	if err != nil {
		return err
	}
	if len(removals) > 0 {
		request.KeepZones = request.KeepZones || len(diff.Ignored) > 0
		request.Prune, request.YesDelete = true, true
	}
	if f.publish {
		request.Accept = slices.DeleteFunc(slices.Clone(accepted), func(id string) bool {
			return slices.ContainsFunc(removals, func(e client.ImpactEffect) bool { return e.ID == id })
		})
	}
	return nil
}

// removalsOf returns an effect for each zone whose removals --prune and --yes-delete do not cover.
func removalsOf(diff *client.SyncResult) (effects []client.ImpactEffect) {
	blocked := map[string]bool{}
	for _, name := range slices.Concat(diff.NeedPrune, diff.NeedYesDelete) {
		blocked[name] = true
	}
	for _, z := range diff.Zones {
		if !blocked[z.Zone] {
			continue
		}
		if z.Sign == gitops.Remove { // it lists no edits
			effects = append(effects, RemovalEffect(z.Zone, "the zone, with "+cmdutil.Count(z.Records, "record"), "deleted", diff.Fingerprints[z.Zone]))
			continue
		}
		var lines []string
		for _, e := range z.Edits {
			if e.Sign == gitops.Remove {
				lines = append(lines, e.Object, e.Text)
			}
		}
		what := "the lines marked -"
		if z.Removed > 0 {
			what += fmt.Sprintf(" (%d of %s)", z.Removed, cmdutil.Count(z.Records, "record"))
		}
		effects = append(effects, RemovalEffect(z.Zone, what, "removed", lines...))
	}
	return effects
}

func removalRefusal(diff *client.SyncResult) error {
	if len(diff.NeedPrune) > 0 {
		return fmt.Errorf("%w from %s; nothing was changed", gitops.ErrPruneRequired, cmdutil.Join(diff.NeedPrune))
	}
	return fmt.Errorf("%w; nothing was changed", gitops.ErrMassRemoval)
}

// editChecksInFile is the repair of a sync for checkRefusal.
func editChecksInFile(checks []client.ImpactEffect) string {
	return fmt.Sprintf("repair what the check tests, or correct or remove settings.checks.%s in the file of %s", checkName(checks[0]), checks[0].Zone)
}
