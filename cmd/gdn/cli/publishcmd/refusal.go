package publishcmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// This file ends a refusal with the ways on from it, one on each line.

// hintIndent continues a hint on the next line.
const hintIndent = "\n      "

// advise completes the message and the hint of an error.
func (a *Publisher) advise(err error, message, general string) (_, hints string) {
	stop := StoppingEffects(err)
	ways := a.dnsRepairs(stop)
	if stop.Repair != "" {
		ways = append(ways, stop.Repair)
	}
	if len(stop.Effects) > 0 && !stop.unhelpful && !stop.declined {
		ways = append(ways, a.acceptHint(stop.Effects))
	}
	message, offered := separateWays(err, message)
	for _, w := range offered {
		if line := a.wordWay(w); !slices.Contains(ways, line) { // several problems can have one fix
			ways = append(ways, line)
		}
	}
	if ways == nil && !stop.declined && general != "" {
		ways = []string{general}
	}
	ways = append(ways, a.alternatives...)
	if i := slices.IndexFunc(stop.Effects, evidence.IsBackendFailure); i >= 0 {
		events := remedy.Line("events", stop.Effects[i].Zone)
		ways = append(ways, "if the backend is at fault, repair it and publish again; "+events+" lists any visitors' failed requests")
	}
	if len(stop.Effects) > 0 && !stop.shown && !a.JSON {
		message += "\n" + strings.TrimSuffix(effectLines(stop.Effects), "\n")
	}
	return message, strings.Join(ways, hintIndent)
}

// checkRefusal returns an error if some of the missing effects are declared checks that fail. Those
// would fail in the trial too, so it offers the result of repair instead of consent. The same
// holds for a site without a working origin.
func (a *Publisher) checkRefusal(missing []client.ImpactEffect, repair func(checks []client.ImpactEffect) string) error {
	switch needed, causes := describe.FirstRepair(missing); needed {
	case describe.RepairOrigin:
		detail := fmt.Sprintf("%s would have no working origin; nothing was published.", causes[0].Name)
		return a.beyondConsent(detail, missing, "correct the address, or "+a.repeatSafely(remedy.AfterRepair))
	case describe.RepairCheck:
		detail := fmt.Sprintf("The change makes %s fail; nothing was published.", cmdutil.Count(len(causes), "declared check"))
		return a.beyondConsent(detail, missing, repair(causes))
	}
	return nil // consentTo refuses a directory
}

// beyondConsent returns a refusal that offers a repair, and no --accept.
func (a *Publisher) beyondConsent(detail string, missing []client.ImpactEffect, repair string) error {
	stop := stoppedBy(&client.Error{Status: http.StatusConflict, Code: change.CodeConsent, Detail: detail}, missing)
	stop.Repair, stop.unhelpful = repair, true
	stop.shown = !a.Interactive() && !slices.ContainsFunc(missing, isRepetition)
	return stop
}

// withoutChecks is the repair of an apply for checkRefusal.
func (a *Publisher) withoutChecks(ctx context.Context, c *client.Client, checks []client.ImpactEffect, f *ApplyFlags) string {
	if f.ExpectedContentHash != "" { // another edit would not be in that plan
		return "its author must correct the edit, or replace the check with gdn check add"
	}
	// The removal changes the plan, so no apply that is limited to the shown edits can follow it.
	return a.removeChecksFirst(ctx, c, checks)
}

// removeChecksFirst offers to remove the failed checks, with some flags.
func (a *Publisher) removeChecksFirst(ctx context.Context, c *client.Client, checks []client.ImpactEffect, flags ...string) string {
	var removals []string
	for _, e := range checks {
		if mayGuardPage(ctx, c, e) {
			return "check " + evidence.CheckName(e) + " may guard a private page; repair the protection and publish again, or change the check with gdn check add"
		}
		words := append([]string{"check", "rm", e.Zone, evidence.CheckName(e)}, flags...)
		removals = append(removals, remedy.Line(words...))
	}
	slices.Sort(removals)
	removal := a.Offer(remedy.DropCheck, slices.Compact(removals)...)
	return "publish again once the check passes or is removed; " + removal
}

// mayGuardPage reports whether a failed check expects a refusal, or cannot be read. Removing such a
// check could open a private page, so no hint offers that.
func mayGuardPage(ctx context.Context, c *client.Client, failed client.ImpactEffect) bool {
	settings, _, err := c.Settings(ctx, failed.Zone)
	if err != nil {
		return true
	}
	check, isSaved := settings.Checks[evidence.CheckName(failed)] // a draft may have removed the live one
	// A redirect can lead to a sign-in page.
	return !isSaved || check.Status >= http.StatusMultipleChoices
}

// offerAlternatives adds to a stopped apply the commands that continue without the stopped edits.
func (a *Publisher) offerAlternatives(ctx context.Context, c *client.Client, p *client.Plan, err error) {
	effects := StoppingEffects(err).Effects
	if len(effects) == 0 && cmdutil.RefusalOf(err).Code != change.CodeRolledBack && !wasReverted(err) {
		return
	}
	if slices.ContainsFunc(effects, isColleaguesEdit) {
		a.alternatives = append(a.alternatives, "to publish only your edit, repeat the command that made it with --now; "+
			"to publish a reviewed plan, pass the plan_hash of gdn plan --json to --expect")
	}
	if len(p.Zones) > MaxEditLines { // each zone costs a request
		a.alternatives = append(a.alternatives, "gdn status shows how to drop the refused edits, and --zone selects other zones")
		return
	}
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	var discards, others []string
	var ofOthers client.Plan
	for _, z := range p.Zones {
		name := z.Name.String()
		hasEffect := slices.ContainsFunc(effects, func(e client.ImpactEffect) bool { return e.Zone == name })
		if discard := discardOfStopped(ctx, c, name); discard != "" {
			discards = append(discards, discard)
		} else if !hasEffect && z.Undone == "" && !wasReverted(err) {
			others = append(others, "--zone", name)
			ofOthers.Zones = append(ofOthers.Zones, z)
		}
	}
	if others != nil && len(p.Zones) > 1 {
		others = append(others, describe.ExpectFlag(&ofOthers))
		a.alternatives = append(a.alternatives, remedy.ApplyOthers.Run(a.CommandWith(others, []string{"zone"})))
	}
	if discards != nil {
		a.alternatives = append(a.alternatives, a.Offer(remedy.DropRefused, discards...))
	} else {
		a.alternatives = append(a.alternatives, "the edits are still saved; gdn plan shows them, and gdn discard ZONE PART drops one")
	}
}

func wasReverted(err error) bool {
	if e, ok := errors.AsType[*endedError](err); ok {
		return e.exit == cmdutil.ExitReverted
	}
	e, ok := errors.AsType[*changeError](err)
	return ok && e.change.State == client.ChangeReverted
}

// discardOfStopped returns the discard that the status of a zone offers, or "".
func discardOfStopped(ctx context.Context, c *client.Client, zoneName string) string {
	status, err := c.ZoneStatus(ctx, zoneName)
	if err != nil || len(status.Zones.Items) != 1 {
		return ""
	}
	return describe.DiscardCommand(status.Zones.Items[0])
}
