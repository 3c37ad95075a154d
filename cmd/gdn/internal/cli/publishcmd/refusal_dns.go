package publishcmd

import (
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
)

const (
	divertedAdvice = "first give each of those names a site or a redirect, or point it at a name that is not proxied; mail needs the latter"
	targetAdvice   = "correct the target's spelling, or publish again once it exists"
)

// dnsRepairs returns the hints that avoid the effects on where answers lead.
func (a *Publisher) dnsRepairs(stop *EffectsError) (ways []string) {
	if slices.ContainsFunc(stop.Effects, func(e client.ImpactEffect) bool { return e.Cause == evidence.CauseMissingTarget }) {
		ways = append(ways, targetAdvice)
	}
	diverted := slices.DeleteFunc(slices.Clone(stop.Effects), func(e client.ImpactEffect) bool { return e.Cause != evidence.CauseDiverted })
	if len(diverted) > 0 {
		ways = append(ways, a.repairDiverted(diverted))
	}
	return ways
}

// repairDiverted offers commands only if they repair every effect. A sync would undo them.
func (a *Publisher) repairDiverted(effects []client.ImpactEffect) string {
	if a.Command == nil || !a.Command.HasParent() {
		return divertedAdvice
	}
	group := a.Command.Parent().Name()
	isSaved := a.Command.Name() == "apply" || (group == "site" && !a.Now)
	if !isSaved && group != "site" && group != "record" {
		return divertedAdvice
	}
	var commands []string
	redirects := map[string][]string{} // flags by site
	for _, e := range effects {
		switch {
		case e.Repair == nil:
			return divertedAdvice
		case e.Repair.RedirectTo != "" && (isSaved || a.canAddRedirect(e.Repair.RedirectTo)):
			redirects[e.Repair.RedirectTo] = []string{"--redirect-from", e.Name}
		case e.Repair.Records == nil:
			return divertedAdvice
		default:
			commands = appendRecordCommands(commands, e)
		}
	}
	var flags []string
	for _, host := range slices.Sorted(maps.Keys(redirects)) {
		flags = append(redirects[host], "--replace")
		if isSaved {
			commands = append(commands, remedy.Line(slices.Concat([]string{"site", "set", host}, flags)...))
		}
	}
	// The repair changes the plan, so no apply that is limited to the shown edits can follow it.
	if isSaved || !a.canPrintCommand() {
		return a.Offer(remedy.KeepNames, commands...) + hintIndent + "then repeat your command"
	}
	again := a.CommandWith(nil, nil)
	if flags != nil {
		again = a.CommandWith(flags, []string{"replace"})
	}
	if commands == nil {
		return remedy.KeepNames.Run(again)
	}
	return remedy.Then(a.Offer(remedy.KeepNames, commands...), again)
}

// canAddRedirect reports whether this command edits a site, and can end with --redirect-from.
func (a *Publisher) canAddRedirect(host string) bool {
	flags := a.Command.Flags()
	editsSite := flags.Lookup("redirect-from") != nil && strings.EqualFold(flags.Arg(0), host)
	return editsSite && !flags.Changed("path") && a.canPrintCommand()
}

// appendRecordCommands adds the missing commands for the records of an effect's repair.
func appendRecordCommands(commands []string, e client.ImpactEffect) []string {
	for _, set := range e.Repair.Records {
		words := slices.Concat([]string{"record", "set", e.Zone, set.Name, set.Type}, set.Contents, []string{"--now"})
		if line := remedy.Line(words...); !slices.Contains(commands, line) {
			commands = append(commands, line)
		}
	}
	return commands
}
