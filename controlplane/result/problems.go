package result

import (
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone/affected"
)

// maxNamedSites limits the other sites that a result names.
const maxNamedSites = 3

// WithProblems returns the result of a live change with what nodes now report about its zones. reported
// is nil if that could not be read.
//
// A result is about the hosts that its change can affect. The problems of a zone's other sites get one
// statement, which only counts them.
func WithProblems(c *client.Change, reported *client.RuntimeProblems, reader remedy.Rights) []client.Statement {
	l := list{version: c.Version, reader: reader, items: slices.Clip(c.Result)}
	if reported == nil {
		l.say(client.CodeProblemsUnknown, "could not check whether the published zones work")
		return l.items
	}
	hosts := affected.FromList(c.AffectedHosts)
	var own []client.Statement
	var otherSites []string
	others := 0
	for _, p := range reported.Items {
		// An alias is a record, so an edit can break it without affecting any site.
		isOfSites := len(p.Hosts) > 0 && p.Kind != string(problem.Alias)
		switch {
		case !slices.Contains(c.Zones, p.Zone):
		case !isOfSites, slices.ContainsFunc(p.Hosts, hosts.Has):
			own = append(own, statementOf(p))
		case c.OthersFailed != "" && p.Since.After(c.CreatedAt): // it has had its statement
		default:
			others++
			otherSites = append(otherSites, p.Hosts...)
		}
	}
	if others > 0 {
		slices.Sort(otherSites)
		names := plural.FirstNames(slices.Compact(otherSites), maxNamedSites)
		l.say(client.CodeOtherSites, plural.Count(others, "problem")+" of other sites ("+names+")")
	}
	for _, o := range reported.Overlaps {
		if o.Version == c.Version && slices.Contains(c.Zones, o.Zone) && !hosts.Spares(o.Host) {
			l.items = append(l.items, Overlap(o))
		}
	}
	return append(l.items, own...)
}

func statementOf(p client.RuntimeProblem) client.Statement {
	s := client.Statement{
		Code: client.CodeNotWorking, Kind: client.StatementFailing, Zone: p.Zone, Subject: p.Object, Message: p.Summary, Remedy: p.Remedy, Problem: &p,
	}
	if p.Severity != string(problem.Failing) {
		s.Kind = client.StatementWarning
	}
	return s
}

// Overlap describes the assets that a site still serves from its previous release.
func Overlap(o client.ReleaseOverlap) client.Statement {
	// A purge cannot name a wildcard, but one of any host that it covers has the same effect.
	purge := remedy.Line("purge", o.Zone, "--prefix", strings.Replace(o.Host, "*", "any-host", 1)+"/")
	return client.Statement{
		Code: client.CodeReleaseOverlap, Kind: client.StatementNote, Zone: o.Zone, Subject: o.Host,
		Message: fmt.Sprintf("%s%s also serves hashed scripts, styles, fonts and WebAssembly from %s until %s",
			o.Host, o.Prefix, o.Directory, o.Until.UTC().Format("2006-01-02 15:04 MST")),
		Remedy: &client.Remedy{Text: "end that now", Commands: []string{purge}},
	}
}
