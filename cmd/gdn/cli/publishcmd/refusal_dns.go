package publishcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	divertedAdvice = "first give each of those names a site or a redirect, or point it at a name that is not proxied; mail needs the latter" +
		hintIndent + "after changing a record, wait for its old TTL, because resolvers keep it for that long"
	targetAdvice = "correct the target's spelling, or publish again once it exists and the resolver no longer caches its absence"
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
		return adviceOnDiverted(effects)
	}
	group := a.Command.Parent().Name()
	isSaved := a.Command.Name() == "apply" || (group == "site" && !a.Now)
	if !isSaved && group != "site" && group != "record" {
		return adviceOnDiverted(effects)
	}
	var commands []string
	var ttls []uint32                  // of the replaced records
	redirects := map[string][]string{} // flags by site
	for _, e := range effects {
		switch {
		case e.Repair == nil:
			return adviceOnDiverted(effects)
		case e.Repair.RedirectTo != "" && (isSaved || a.canAddRedirect(e.Repair.RedirectTo)):
			redirects[e.Repair.RedirectTo] = []string{"--redirect-from", e.Name}
		case e.Repair.Records == nil:
			return adviceOnDiverted(effects)
		default:
			commands = appendRecordCommands(commands, e)
			ttls = append(ttls, e.Repair.TTL)
		}
	}
	var flags []string
	for _, host := range slices.Sorted(maps.Keys(redirects)) {
		flags = append(redirects[host], "--replace")
		if isSaved {
			commands = append(commands, remedy.Line(slices.Concat([]string{"site", "set", host}, flags)...))
		}
	}
	repair := a.Offer(remedy.KeepNames, commands...)
	if ttls != nil {
		repair += hintIndent + waitAdvice(slices.Max(ttls))
	}
	// The repair changes the plan, so no apply that is limited to the shown edits can follow it.
	if isSaved || !a.canPrintCommand() {
		return repair + hintIndent + "then repeat your command"
	}
	again := a.CommandWith(nil, nil)
	if flags != nil {
		again = a.CommandWith(flags, []string{"replace"})
	}
	if commands == nil {
		return remedy.KeepNames.Run(again)
	}
	return repair + hintIndent + remedy.AfterWait.Run(again)
}

// adviceOnDiverted describes the repairs without commands.
func adviceOnDiverted(effects []client.ImpactEffect) string {
	var ways []string
	for _, e := range effects {
		way := divertedAdvice
		if e.Code == evidence.CodeSenderLost {
			way = "first add the old address of " + e.Name + " to its SPF policy, as ip4 or ip6"
		}
		if !slices.Contains(ways, way) {
			ways = append(ways, way)
		}
	}
	return strings.Join(ways, hintIndent)
}

// waitAdvice asks for a pause after a repair. A resolver that still has "mail CNAME @" would follow it to
// the nodes as soon as the address of the apex expires (RFC 1035 §3.2.1).
func waitAdvice(ttl uint32) string {
	wait := zone.Duration(time.Duration(ttl) * time.Second)
	return fmt.Sprintf("then wait %s, because resolvers keep the replaced records for that long", wait)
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

// publishingFlags holds the flags that a command does not take if it only saves its edit.
var publishingFlags = []string{"now", "publish", "message", "accept", "accept-disruption", "accept-rolled-back", "override", "timeout", "wait"}

// OfferSwap adds a hint to the refusal of a CNAME in place of addresses, or the reverse. One apply must
// publish both edits, or resolvers would cache the gap between them.
func (a *Publisher) OfferSwap(ctx context.Context, c *client.Client, zoneName string, op client.Operation, refusal error) error {
	if op.Proxied != nil && *op.Proxied { // gdn site add --replace does that in one edit
		return refusal
	}
	// Otherwise the hint would leave a draft behind, perhaps one that stops every apply.
	if !publishesAlone(a.user()) {
		return refusal
	}
	old, err := a.Records(ctx, c, zoneName, client.RecordFilter{Name: op.Name})
	if err != nil || len(old) == 0 {
		return refusal
	}
	// The conflict keeps others from publishing the draft until the last removal is saved.
	commands := []string{a.CommandWith(nil, publishingFlags)}
	for _, r := range old {
		// The swap of a proxied record would take its site off the nodes, without a question.
		if r.Proxied || !areSwappable(strings.ToUpper(op.Type), r.Type) {
			return refusal
		}
		commands = append(commands, a.ForThisTarget(remedy.Line("record", "rm", zoneName, op.Name, r.Type, r.Content)))
	}
	save := remedy.SaveSwap.Run(commands...)
	apply := a.ForThisTarget(remedy.ApplyCommand(zoneName))
	return cmdutil.Hint(refusal, "%sthen %s publishes them without a gap, but also the zone's other drafts", save+hintIndent, apply)
}

// areSwappable reports whether one of two record types is CNAME, and the other is that of an address.
func areSwappable(x, y string) bool {
	if x == "CNAME" {
		return y == "A" || y == "AAAA"
	}
	isAddress := x == "A" || x == "AAAA"
	return isAddress && y == "CNAME"
}
