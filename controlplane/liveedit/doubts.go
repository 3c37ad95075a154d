package liveedit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
	"github.com/guardyn-edge/guardyn/zone/filepaths"
	"github.com/guardyn-edge/guardyn/zone/lint"
)

// This file finds the warnings that a person should confirm, because the edit leaves something
// open. Only new ones count. Otherwise one useless rule would interrupt every later ban.

// doubts returns those of a dry run that has a plan.
func (r *run) doubts() []model.Problem {
	live := model.Given(r.zone.Live, zone.Zone{})
	found := slices.Concat(admittedStrangers(r.result.Impact), newPublicRoots(&live, r.zone.Next))
	// Checking rules is costly, and the plan shows whether there is anything to find.
	neverMatches := func(w snapshot.Problem) bool { return w.Code == lint.NeverMatches }
	if slices.ContainsFunc(r.result.Plan.Warnings, neverMatches) {
		found = append(found, newUselessRules(&live, r.zone.Next)...)
	}
	return found
}

// admittedStrangers names the pages whose new authentication service has let a stranger in. impact
// may be nil.
func admittedStrangers(impact *evidence.Impact) (found []model.Problem) {
	for _, e := range evidence.AdmittedStrangers(impact) {
		opensPage := func(other evidence.ImpactEffect) bool {
			return other.Kind == evidence.KindExposure && other.Name == e.Name && other.Example == e.Example
		}
		if slices.ContainsFunc(impact.Effects, opensPage) { // that effect needs consent anyway
			continue
		}
		_, path, _ := strings.Cut(e.Example, " ")
		message := fmt.Sprintf("the page %s%s would be public, because its authentication service admits a stranger", e.Name, path)
		found = append(found, model.Problem{Code: e.Code, Message: message})
	}
	return found
}

func newPublicRoots(live, next *zone.Zone) (found []model.Problem) {
	old := filepaths.PublicRoots(live, nil)
	for _, root := range filepaths.PublicRoots(next, live) {
		if !slices.Contains(old, root) {
			message := fmt.Sprintf("at %s%s/, %s", root.Host, root.Prefix, root.Warning())
			found = append(found, model.Problem{Code: filepaths.CodePublicRoot, Message: message})
		}
	}
	return found
}

// newUselessRules names the protections with a test that can never match. Rules have no identity,
// so each finding of the live zone excuses one that is like it.
func newUselessRules(live, next *zone.Zone) (found []model.Problem) {
	compile := lint.Cached()
	old := uselessProtections(live, compile)
	var edited []uselessRule
	// Unchanged rules go first, so that a new rule with the same mistake is the one that is named.
	for _, rule := range uselessProtections(next, compile) {
		at := slices.IndexFunc(old, rule.isUnchanged)
		if at < 0 {
			edited = append(edited, rule)
			continue
		}
		old = slices.Delete(old, at, at+1)
	}
	for _, rule := range edited {
		at := slices.IndexFunc(old, func(o uselessRule) bool { return o.Message == rule.Message })
		if at < 0 {
			found = append(found, model.Problem{Code: rule.Code, Message: rule.Object() + ": " + rule.Message})
			continue
		}
		old = slices.Delete(old, at, at+1)
	}
	return found
}

type uselessRule struct {
	lint.RuleFinding
	expression string
}

func (u uselessRule) isUnchanged(old uselessRule) bool {
	// The message about a rewrite has that rule's position, which changes with other rules.
	isSameFinding := u.Message == old.Message || (u.Rewritten && old.Rewritten)
	return isSameFinding && u.expression == old.expression
}

func uselessProtections(z *zone.Zone, compile lint.Compile) (all []uselessRule) {
	for _, f := range lint.Rules(z, compile) {
		rule := z.Rulesets[f.Phase][f.Index]
		if f.Code == lint.NeverMatches && exposure.Protects(rule.Action) {
			all = append(all, uselessRule{f, rule.Expression})
		}
	}
	return all
}
