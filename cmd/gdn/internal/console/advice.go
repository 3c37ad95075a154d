package console

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/inspect/advice"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

// actionPage is where the console performs an action.
type actionPage struct {
	verb   string // completes "Ask an editor to …"
	path   string
	inZone bool // path is below a zone
}

var actionPages = map[advice.Action]actionPage{
	advice.Publish:         {"review and publish", "/review", false},
	advice.Discard:         {"discard the changes", "/history/restore", true},
	advice.Undo:            {"review and undo the change", "/history", true},
	advice.Prove:           {"check the proof", "/overview", true},
	advice.AddSite:         {"add the site", "/new/site", false},
	advice.EditSite:        {"change the site", "/sites", true},
	advice.EditRecords:     {"edit the records", "/dns", true},
	advice.EditRules:       {"edit the rules", "/rules", true},
	advice.EditPools:       {"change the origins", "/origins", true},
	advice.EditFunctions:   {"change the function", "/functions", true},
	advice.EditSettings:    {"change the settings", "/settings", true},
	advice.EditTLS:         {"manage the certificates", "/tls", true},
	advice.EditDNSSEC:      {"manage DNSSEC", "/dns/dnssec", true},
	advice.EditConsents:    {"manage consent to child zones", "/claims", false},
	advice.ShowChanges:     {"follow the changes", "/changes", false},
	advice.ShowDNSSEC:      {"open DNSSEC", "/dns/dnssec", true},
	advice.ShowEvents:      {"list the failed requests", "/events", true},
	advice.ShowSecondaries: {"open the secondaries", "/dns/keys", true},
	advice.ShowTLS:         {"open the certificates", "/tls", true},
	advice.TestRules:       {"test a request", "/rules/test", true},
	advice.GrantOrigin:     {"grant the address", "/origin-grants", false},
	advice.ShowNodes:       {"check the fleet", "/fleet", false},
}

func (r *request) rights() advice.Rights {
	return advice.Rights{
		Edit: r.can(editor), Publish: r.can(publisher), Operator: r.can(operator),
		AdminsPublish: r.viewed == nil && model.AdminsPublish(r.user),
	}
}

// actionURL returns the page of an action in a zone, or "" if the console cannot tell which it is.
func (r *request) actionURL(a advice.Action, zoneName string) string {
	page := actionPages[a]
	ofThisPage := r.zone != "" && (zoneName == "" || zoneName == r.zone)
	switch {
	case a == advice.Publish && ofThisPage:
		return r.reviewURL(r.zone)
	case !page.inZone:
		return pick(r.route.pattern == page.path, "", link(page.path))
	case ofThisPage:
		return r.zoneURL(page.path)
	case zoneName == "" || r.can(operator): // an operator's lists include other workspaces
		return ""
	}
	return zoneURL(zoneName, page.path)
}

// finding is a problem with the action that fixes it.
type finding struct {
	text   string
	action advice.Action
	zone   string
}

// findings describes problems. It leaves out the zone's name if the page shows that.
func (r *request) findings(all []client.Problem) (found []finding) {
	for _, p := range all {
		a, zoneName := advice.ForProblem(p.Code), p.Zone
		p.Message = a.For(p.Message)
		if r.zone != "" {
			p.Zone = ""
		}
		found = append(found, finding{Capitalize(p.String()), a.Action, zoneName})
	}
	return found
}

// planFindings is like findings for the problems of a plan.
func (r *request) planFindings(all []plan.Problem) (found []finding) {
	for _, p := range all {
		a := advice.ForProblem(p.Code)
		p.Message = a.For(p.Message)
		found = append(found, finding{p.String(), a.Action, pick(p.Zone.IsZero(), "", p.Zone.String())})
	}
	return found
}

// maxListedProblems limits the runtime problems above a page.
const maxListedProblems = 10

func (r *request) runtimeFindings(list *client.RuntimeProblems) (found []finding) {
	for _, p := range first(list.Items, maxListedProblems) {
		seen := fmt.Sprintf("%d of %s", p.Nodes, count(list.Nodes, "node"))
		if !p.Since.IsZero() {
			seen += ", since " + p.Since.In(r.timeZone()).Format("2006-01-02 15:04 MST")
		}
		a := advice.ForRuntimeProblem(p.Code, p.Fix)
		found = append(found, finding{fmt.Sprintf("%s: %s (%s). Fix: %s.", Capitalize(p.Object), p.Cause, seen, a.Text), a.Action, p.Zone})
	}
	if more := len(list.Items) + list.Omitted - len(found); more > 0 {
		found = append(found, finding{text: "And " + number(more) + " more."})
	}
	return found
}

// reasonText formats the reason of a waiting or failed change.
func reasonText(code, message string) string {
	return excerpt(Capitalize(advice.ForChange(code).For(message)))
}

// unverified reports whether the zone's workspace has yet to prove that it owns the name.
func (z zoneStatus) unverified() bool {
	for _, w := range z.Warnings {
		if advice.ForProblem(w.Code).Action == advice.Prove {
			return true
		}
	}
	return false
}

// whoPublishes tells a user who cannot publish who does.
func (r *request) whoPublishes() string {
	text := Capitalize(r.rights().Performer(advice.Publish)) + " reviews and publishes pending changes"
	return text + pick(r.can(admin), ", and can let this workspace's admins publish.", ".")
}
