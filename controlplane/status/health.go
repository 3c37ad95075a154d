package status

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/events"
)

// The values of Health.State. None is called healthy, because nodes see only the requests that reach
// them, and not whether a browser can use a response.
const (
	Failing = "failing"
	Serving = "serving"
	Unknown = "unknown"
)

const (
	// healthMinutes is how long a request counts as evidence.
	healthMinutes = 10
	// successesPerError is how many successes a serving host has at least for each 5xx response.
	successesPerError = 10
	// fewSuccesses in a minute do not show that a host works if most of its requests fail.
	fewSuccesses = 10
)

// Health says whether the published version of a zone or site works, whatever is saved for it.
type Health struct {
	State, Reason string
	// Maintenance is set if a site's State is Unknown because it turns visitors away.
	Maintenance bool
}

// evidence is what has been observed of a zone or site.
type evidence struct {
	published bool
	// nodes counts the connected nodes, and unreported those of them whose problems are not fully known.
	nodes, unreported int
	// failure is the summary of a runtime problem, and regressed the host whose requests have been failing
	// since a change. others counts the further problems.
	failure, regressed string
	others             int
	maintenance        bool
	// doubt describes a fault that may or may not affect it.
	doubt string
	// dnsOnly is set for a zone without proxied hosts, and delegated if every name server has its data.
	dnsOnly, delegated bool
	requests           map[string]responses // by host
}

// responses counts a host's responses in the last minute in which it had any.
type responses struct {
	succeeded, serverErrors, clientErrors uint64
	// failedBefore is set if most requests got a 4xx response in the host's previous minute too.
	failedBefore bool
}

// mostlyFail reports whether most requests get a 4xx response. The counts do not tell scanners from
// visitors, so one such minute is not enough for a host that has many successes.
func (r responses) mostlyFail() bool {
	return r.clientErrors > r.succeeded && (r.failedBefore || r.succeeded < fewSuccesses)
}

// health is the only place that decides on health. The absence of a problem is not enough for
// Serving, because nodes know nothing about an origin that gets no request.
func (e evidence) health() Health {
	var erratic, rejecting []string
	working := false
	for _, host := range slices.Sorted(maps.Keys(e.requests)) {
		r, name := e.requests[host], cmp.Or(host, "other hosts")
		switch {
		case r.serverErrors*successesPerError > r.succeeded:
			erratic = append(erratic, name)
		case r.succeeded > 0 && r.mostlyFail():
			rejecting = append(rejecting, name)
		case r.succeeded > 0:
			working = true
		}
	}
	switch {
	case !e.published:
		return Health{State: Unknown, Reason: "it is not published"}
	case e.failure != "" && e.others > 0:
		return Health{State: Failing, Reason: e.failure + " (and " + plural.Count(e.others, "more problem") + ")"}
	case e.failure != "":
		return Health{State: Failing, Reason: e.failure}
	case e.regressed != "":
		return Health{State: Failing, Reason: e.regressed + ": requests have been failing since a change"}
	case e.nodes == 0:
		return Health{State: Unknown, Reason: "no node is connected"}
	case e.unreported > 0:
		return Health{State: Unknown, Reason: "there is no complete report from " + plural.Count(e.unreported, "node")}
	case e.maintenance:
		return Health{State: Unknown, Reason: "it is in maintenance", Maintenance: true}
	case e.doubt != "":
		return Health{State: Unknown, Reason: e.doubt}
	case erratic != nil:
		// Counts outlast a repair, so only the nodes' reports can show that it fails now.
		return Health{State: Unknown, Reason: "recent requests for " + plural.FirstNames(erratic, 1) + " got server errors"}
	case rejecting != nil:
		return Health{State: Unknown, Reason: "most recent requests for " + plural.FirstNames(rejecting, 1) + " got a 4xx response"}
	case e.dnsOnly && e.delegated:
		return Health{State: Serving, Reason: "every delegated name server has the current records"}
	case e.dnsOnly:
		return Health{State: Unknown, Reason: "it has no site, and is not known to be delegated to the nodes"}
	case !working:
		return Health{State: Unknown, Reason: "no recent success was observed"}
	}
	return Health{State: Serving, Reason: "recent requests succeeded at the nodes"}
}

// latestResponses sums up each host's last minute. Redirects and abandoned requests are ignored,
// because they show neither that an origin works nor that it fails.
func latestResponses(byMinute events.Minutes) map[string]responses {
	const clientLeft = 499
	latest := map[string]responses{}
	for _, minute := range slices.Sorted(maps.Keys(byMinute)) {
		sums := map[string]responses{}
		for _, c := range byMinute[minute] {
			sum := sums[c.Host]
			switch class := c.Status / 100; {
			case class == 2, c.Status == 304:
				sum.succeeded += c.Count
			case class == 5:
				sum.serverErrors += c.Count
			case class != 4, c.Status == clientLeft:
				continue
			case c.Status != http.StatusUnauthorized: // many clients send credentials only when asked
				sum.clientErrors += c.Count
			}
			sums[c.Host] = sum
		}
		for host, sum := range sums {
			sum.failedBefore = latest[host].clientErrors > latest[host].succeeded
			latest[host] = sum
		}
	}
	return latest
}
