package stranger

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/zone"
)

const (
	closedList    = "closed"
	outsideOffice = ` && !(in_list(ip.src, "office"))`
)

var ruleValues = []string{block, officeOnly, forward, narrowed}

// ruleFor returns the rule that stands for a value of a setting of the kind rule or rewrite.
func ruleFor(s setting, value string) zone.Rule {
	r := zone.Rule{Action: zone.ActionBlock, Expression: fmt.Sprintf("http.host == %q", s.host)}
	if s.path != "/" {
		r.Expression += fmt.Sprintf(" && http.path == %q", s.path)
	}
	switch {
	case s.kind == rewrite:
		r.Action = zone.ActionRewrite
		r.Parameters.Path = "/admin"
	case value == forward:
		r.Action = zone.ActionForwardAuth
		r.Parameters.Pool = "sso"
		r.Parameters.Path = "/verify"
	case value == officeOnly:
		r.Expression += outsideOffice
	case value == narrowed:
		r.Expression += ` && http.method == "DELETE"`
	}
	return r
}

// rules returns the ruleset of a zone for the settings of the kind rule or rewrite.
func (c config) rules(z *tenant, kind string) (rules []zone.Rule) {
	if kind == rule {
		inList := fmt.Sprintf("in_list(http.host + http.path, %q)", closedList)
		rules = append(rules, zone.Rule{Action: zone.ActionBlock, Expression: inList + outsideOffice})
	}
	for _, p := range pagesOf(z.hosts...) {
		if s := (setting{kind, p.host, p.path}); c[s] != "" {
			rules = append(rules, ruleFor(s, c[s]))
		}
	}
	return rules
}

// closedPages returns a zone's list for the settings of the kind listed.
func (c config) closedPages(z *tenant) zone.List {
	list := zone.List{Kind: "string"}
	for _, p := range pagesOf(z.hosts...) {
		if c[setting{listed, p.host, p.path}] == on {
			list.Items = append(list.Items, p.String())
		}
	}
	return list
}
