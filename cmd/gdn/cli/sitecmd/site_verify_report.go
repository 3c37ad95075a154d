package sitecmd

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/siteverify"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// These limit the examples that are printed for each cause.
const shownExamples, shownPublicExamples = 5, 20

func (a *Commands) printSiteVerification(r *siteverify.Report) error {
	if a.JSON {
		return a.PrintJSON(r)
	}
	for _, g := range r.Differences {
		a.printDifference(g)
	}
	for _, g := range r.Expected {
		a.Printf("expected: %s (%s, e.g. %s)\n", g.Message, cmdutil.Count(g.Requests, "request"), g.Examples[0].Request)
	}
	a.Printf("%s: %d of %s match, %s\n", r.Host, r.Matched, cmdutil.Count(r.Requests, "distinct request"), cmdutil.Count(len(r.Differences), "difference"))
	a.Printf("%s: %d repeated, %d without a GET or HEAD, %d for other hosts, %d skipped, %d unreadable\n",
		cmdutil.Count(r.Lines, "log line"), r.Repeated, r.OtherMethods, r.OtherHosts, r.Skipped, r.Unreadable)
	if r.Secret > 0 {
		a.Notef("Skipped %s whose URL seems to hold a secret; if repeating such links is harmless, add --send-secrets.\n", cmdutil.Count(r.Secret, "request"))
	}
	if r.Files > 0 {
		a.Printf("%s tested for exposure\n", cmdutil.Count(r.Files, "sampled file"))
	}
	for _, text := range r.Warnings {
		a.Notef("warning: %s\n", text)
	}
	if r.Unreadable > 0 {
		a.Notef("warning: %s could not be read; the first is %s\n", cmdutil.Count(r.Unreadable, "line"), r.FirstUnreadable)
	}
	if r.Unreached > 0 {
		a.Notef("warning: the old server refused %s that the log shows as served, so the pages themselves were not compared; "+
			"add credentials with --header, or run this from an allowed address\n", cmdutil.Count(r.Unreached, "request"))
	}
	if r.Admitted > 0 {
		a.Notef("warning: both servers served %s that the log shows as refused, so a rule about addresses may be missing; "+
			"run this again from an address that the old server refuses\n", cmdutil.Count(r.Admitted, "request"))
	}
	return nil
}

func (a *Commands) printDifference(g *siteverify.Group) {
	a.Printf("%s: %s (%s)\n", g.Code, g.Message, cmdutil.Count(g.Requests, "request"))
	limit, rest := shownExamples, g.Requests
	if g.Code == siteverify.Public {
		limit = shownPublicExamples
	}
	var previous siteverify.Example
	for _, e := range g.Examples[:min(len(g.Examples), limit)] {
		rest -= 1 + e.Similar
		if e.Similar > 0 {
			e.Request += fmt.Sprintf(" and %d like it", e.Similar)
		}
		a.Printf("  %s\n", e.Request)
		if e.Old != previous.Old || e.New != previous.New {
			a.Printf("    old      %s\n    guardyn  %s\n", e.Old, e.New)
		}
		previous = e
	}
	if rest > 0 {
		a.Printf("  and %d more; --json has further examples\n", rest)
	}
}

// siteVerdict returns an error unless the report shows that the servers agree.
func siteVerdict(r *siteverify.Report) error {
	const formats = "use the common or combined format of nginx or Apache, the JSON of nginx, Caddy or Traefik, or one URL on each line"
	differs := slices.ContainsFunc(r.Differences, func(g *siteverify.Group) bool { return g.Code != siteverify.Unanswered })
	switch {
	case differs:
		return cmdutil.Hint(fmt.Errorf("%s differs from %s", r.Host, r.Old),
			"correct the site with gdn site set, and publish it; for an intended difference, use --ignore or --skip")
	case len(r.Differences) > 0:
		return cmdutil.Hint(fmt.Errorf("some requests for %s could not be compared", r.Host), "check both servers and the origins, or try a lower --rate or a longer --timeout")
	case 2*r.Unreadable > r.Lines && r.FirstNUL != "":
		return fmt.Errorf("%s: %w", r.FirstNUL, textfile.ErrNUL)
	case 2*r.Unreadable > r.Lines:
		return cmdutil.Hint(fmt.Errorf("most of the log could not be read, from %s on", r.FirstUnreadable), formats)
	case r.Requests == 0:
		return cmdutil.Hint(fmt.Errorf("the log has no GET or HEAD request for %s to send", r.Host), "check the host and the file")
	case r.Served == 0:
		return cmdutil.Hint(fmt.Errorf("%s has none of the log's pages, so nothing was verified", r.Old), "check the host, and that the log is this site's")
	}
	return nil
}
