package doctor

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

const (
	// failureWindow is how far back the events of a host are read.
	failureWindow = time.Hour
	// minRepeats is how often a request must have failed, so that a scanner's single try is no finding.
	minRepeats = 3
	// maxRepeated limits the failed requests of a host that are examined.
	maxRepeated = 5
)

// failure is a request that the nodes saw fail. The event is its latest one.
type failure struct {
	client.RequestEvent
	times int
}

func (f failure) reads() bool { return f.Method == http.MethodGet || f.Method == http.MethodHead }

func (f failure) String() string {
	return fmt.Sprintf("%s %s returned %d %s in the last hour", f.Method, f.Path, f.Status, plural.Count(f.times, "time"))
}

// readFailures returns the host's recent failures, the most frequent first. It must run before the
// visits, whose own failures make events too.
func (h *host) readFailures(ctx context.Context) (all []failure) {
	if h.requested != nil {
		return nil
	}
	q := client.EventQuery{Host: h.name.String(), Since: h.began.Add(-failureWindow), Limit: events.MaxStored}
	found, err := h.API.RequestEvents(ctx, h.zone.String(), q)
	if err != nil {
		return nil // the other steps do not need the events
	}
	failed := filter(found.Items, func(e client.RequestEvent) bool { return e.Kind != events.Logged && e.Status >= http.StatusBadRequest })
	for _, same := range groupBy(failed, func(e client.RequestEvent) string { return fmt.Sprint(e.Method, e.Path, e.Status) }) {
		all = append(all, failure{same[0], len(same)})
	}
	slices.SortStableFunc(all, func(a, b failure) int { return b.times - a.times })
	return all
}

// checkFailures returns a step for each cause of failures that remains. The steps of the site's own
// paths come first, so there is nothing to add if an origin fails there.
func (h *host) checkFailures(ctx context.Context, failures []failure, earlier *Report) (steps []Step) {
	front, visited := h.worstVisit("/", h.nearest...)
	isBroken := func(s Step) bool { return s.Status == Failed && (s.Name == "origin" || s.Name == "rules") }
	if !visited || slices.ContainsFunc(earlier.Steps, isBroken) {
		return nil
	}
	ctx, cancel := context.WithDeadline(ctx, h.began.Add(visitWindow))
	defer cancel()
	failures = filter(failures, func(f failure) bool { return h.isWorthRepeating(f, front) })
	for _, f := range failures[:min(len(failures), maxRepeated)] {
		s := h.checkFailure(ctx, f, front)
		if !s.Status.WorseThan(Skipped) || ctx.Err() != nil {
			continue
		}
		// One option often fixes many paths.
		same := slices.IndexFunc(steps, func(other Step) bool { return other.Fix == s.Fix && slices.Equal(other.Commands, s.Commands) })
		if same >= 0 {
			steps[same].Observed += "; " + f.String()
			continue
		}
		s.Observed = f.String() + ": " + s.Observed
		steps = append(steps, s)
	}
	return steps
}

// isWorthRepeating leaves out what a site's rules are meant to refuse, and most of what scanners try.
func (h *host) isWorthRepeating(f failure, front visit) bool {
	switch {
	case !f.reads():
		return f.times >= minRepeats && f.Kind != events.Limited && f.Status != http.StatusUnauthorized
	case slices.Contains(h.paths(), f.Path):
		return false
	case f.Kind == events.Failed:
		return f.times >= minRepeats
	}
	missingPage := f.Status == http.StatusNotFound && f.Kind == events.Rejected && isPageName(f.Path)
	// The visitors of an application may each open another route.
	return missingPage && h.backendOf(f.Path).onlyFiles() && (f.times >= minRepeats || front.last().appShell)
}

// checkFailure finds out whether a request still fails, and why.
func (h *host) checkFailure(ctx context.Context, f failure, front visit) Step {
	target, err := url.ParseRequestURI(f.Path)
	if err != nil {
		return unchecked(err)
	}
	u := h.url(front.start.Scheme, target.Path)
	u.RawPath = target.RawPath
	if !f.reads() {
		return h.checkWrite(ctx, f, front.via, u)
	}
	v := h.visit(ctx, front.via, u)
	if v.last().status != f.Status {
		return OK.saying("%s", v.last())
	}
	s := h.checkOrigin(ctx, v)
	// Every site with files is asked for pages that it never had.
	s.Optional = f.Status == http.StatusNotFound && !front.last().appShell
	return s
}

// checkWrite explains a request that is not safe to send again.
func (h *host) checkWrite(ctx context.Context, f failure, via *entrance, u *url.URL) Step {
	if f.Kind == events.Failed {
		s := Warning.saying("the last one at %s: %s", f.Time.UTC().Format(time.TimeOnly+" MST"), f.Reason).optional()
		if p, found := h.limitBehind(ctx, f.Status); found {
			s.Observed += "; " + showProblem(p)
			return s.fixProblem(p)
		}
		return h.listEvents(s.fix("unless that is repaired, read the origin's log, and list the failed requests"))
	}
	b := h.backendOf(u.Path)
	if f.Status == http.StatusRequestEntityTooLarge {
		return Warning.saying("%s", f.Reason).optional().by(remedy.EditSite).
			fix("if those uploads are wanted, raise the limit with %s --body-limit SIZE", h.setCommand(b)).plainly("if those uploads are wanted, raise the limit")
	}
	if f.Status == http.StatusMethodNotAllowed && b.onlyFiles() && u.Path != "/" {
		return Warning.saying("the path is served from files, which can only be read").optional().by(remedy.EditSite).
			fix("if it belongs to an API, send its prefix to that server with gdn site set %s --path PREFIX --origin URL", quote(h.owner)).
			plainly("if it belongs to an API, give its prefix that server as its origin")
	}
	request := client.RuleTestRequest{Method: f.Method, URL: u.String(), Headers: map[string]string{"User-Agent": userAgent}}
	h.simulating.Lock()
	result, err := h.API.TestRules(ctx, h.zone.String(), request)
	h.simulating.Unlock()
	if err != nil {
		return unchecked(err)
	}
	rule := decidingRule(result)
	if rule == nil || result.Status != f.Status {
		return OK.saying("no saved rule blocks every client")
	}
	// A rule that closes the page too is meant to, and so is one that stops writes to the whole site.
	if u.Path == "/" || (!h.visitorsReach(u.Path) && h.visit(ctx, via, u).outcome.Status != OK) {
		return OK.saying("visitors do not use the page")
	}
	s := Warning.saying("rule %d of %s blocks it for every plain visitor, although the page itself is served", rule.Rule, rule.Phase)
	return h.removeRule(s, result, rule)
}

// checkRefusedWrites finds the pages in use whose origin has refused every write, such as a sign-in.
func (h *host) checkRefusedWrites() (steps []Step) {
	counts, err := h.counts()
	if err != nil {
		return nil // the other steps do not need the counts
	}
	for _, w := range counts.Writes {
		group, ofHost := strings.CutPrefix(w.Path, h.name.String()+"/")
		group = "/" + group
		alwaysRefused := w.Refused == w.Count && w.Count >= minRepeats
		// Scanners post to the front page of every site.
		if !ofHost || !alwaysRefused || group == "/" || (h.requested != nil && !isUnder(h.requested.Path, group)) {
			continue
		}
		s := Warning.saying("the origin refused all %d %s requests for %s in the last hour, with status %d", w.Count, w.Method, group, w.Status)
		s.Optional = !h.visitorsReach(group) // nobody has opened a page there, so the clients may be scanners
		steps = append(steps, s.fix("read the origin's log; behind a proxy, a check of Origin or a CSRF token fails unless the "+
			"application has %s as its base URL or a trusted origin, and trusts X-Forwarded-Proto", h.url(h.publicScheme(), "")))
	}
	return steps[:min(len(steps), maxRepeated)]
}

func (h *host) publicScheme() string {
	if h.hasCertificate {
		return "https"
	}
	return "http"
}

func (h *host) listEvents(s Step) Step {
	return s.by(remedy.ShowEvents).run("gdn events %s --host %s", h.zone, quote(h.name))
}
