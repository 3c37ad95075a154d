package console

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console/diff"
	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
)

// eventRows is the number of events on the page. Searches find the others.
const eventRows = 100

func listEvents(r *request) error {
	sets, err := collectInZone(r, r.api.Rulesets)
	if err != nil {
		return err
	}
	q := client.EventQuery{ID: r.param("q"), Host: r.param("host"), Rule: r.param("rule"), Kind: r.param("kind"), Limit: eventRows}
	found, err := r.api.RequestEvents(r.ctx, r.zone, q)
	var invalid *client.Error
	if isStatus(err, http.StatusUnprocessableEntity) {
		invalid = r.explain(err)
	} else if err != nil {
		return err
	}
	return r.page("Events", eventsPage(r, rulesWithEvents(sets, q.Rule), found, invalid))
}

// ruleName returns the form in which searches name a rule.
func ruleName(rule client.EventRule) string { return fmt.Sprint(rule.Phase, "/", rule.Number) }

func ruleTitle(rule client.EventRule) string {
	return fmt.Sprint(phaseTitles[rule.Phase][0], ", rule ", rule.Number)
}

// makesEvents reports whether requests that match a rule can become events.
func makesEvents(action zone.Action) bool {
	return action == zone.ActionLog || events.KindOf(action) != events.Rejected
}

// rulesWithEvents returns the rules to offer in a search. They include the selected one.
func rulesWithEvents(sets []client.Object[client.Ruleset], selected string) (all []client.EventRule) {
	for _, set := range sets {
		for i, rule := range set.Value.Rules {
			ref := client.EventRule{Phase: zone.Phase(set.Name), Number: i + 1, Description: rule.Description}
			if makesEvents(rule.Action) || ruleName(ref) == selected {
				all = append(all, ref)
			}
		}
	}
	return all
}

// originTitle names the origin of an event. Nodes know it as pool/name, and a site generates both.
func originTitle(origin string) string {
	pool, name, _ := strings.Cut(origin, "/")
	site, isOwn := diff.SiteOfPool(pool)
	if !isOwn || !balancer.IsNumbered(zone.Origin{Name: name}) {
		return "Origin " + excerpt(origin)
	}
	return "Origin " + strings.TrimLeft(strings.TrimPrefix(name, "origin-"), "0") + " of " + excerpt(site)
}

func eventKinds() (all []string) {
	for _, kind := range events.Kinds() {
		all = append(all, string(kind))
	}
	return all
}

func eventTone(kind events.Kind) tone {
	return cmp.Or(map[events.Kind]tone{events.Failed: bad, events.Logged: neutral}[kind], warning)
}

// requestCounts returns empty counts if the control plane's database stores none.
func requestCounts(r *request) (*client.RequestCounts, error) {
	counts, err := r.api.RequestCounts(r.ctx, r.zone)
	if isStatus(err, http.StatusNotFound) {
		return new(client.RequestCounts), nil
	}
	return counts, err
}

// matchCounts returns the last hour's matches by ruleName.
func matchCounts(r *request) (map[string]uint64, error) {
	counts, err := requestCounts(r)
	if err != nil {
		return nil, err
	}
	matches := map[string]uint64{}
	for _, m := range counts.Rules {
		matches[ruleName(m.Rule)] = m.Matches
	}
	return matches, nil
}

func matchCount(n uint64) string { return number(n) + pick(n == 1, " match", " matches") }
