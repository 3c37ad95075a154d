package session

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// This file keeps a backend from being published without the protections of the same apply.
//
// Suppose that an apply adds a site and a ruleset that blocks it. They share a batch, which is refused for
// another rule. The batch is then split, with the ruleset in front. Its refusal is noted, so the site fails
// too. If a dry run already shows the mistake, the plan fails, and Terraform starts neither.

// protections holds the titles of a zone's protecting edits that this command could not publish.
type protections struct {
	mu      sync.Mutex
	missing []string
}

func (p *protections) noteMissing(edits ...Edit) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range edits {
		if e.Protects && !slices.Contains(p.missing, e.Title) {
			p.missing = append(p.missing, e.Title)
		}
	}
}

// notePostponed counts rules as missing while they wait for a handover, which may never come. A load
// balancer does not count, because the record that leads to it waits for the same handover.
func (p *protections) notePostponed(edits []Edit) {
	for _, e := range edits {
		if !e.Exposes {
			p.noteMissing(e)
		}
	}
}

func (p *protections) noteLive(edits []Edit) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range edits {
		p.missing = slices.DeleteFunc(p.missing, func(title string) bool { return title == e.Title })
	}
}

// checkExposure returns an error if one of the edits may need a protection that is missing.
func (p *protections) checkExposure(edits []Edit) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.missing) == 0 || !slices.ContainsFunc(edits, func(e Edit) bool { return e.Exposes }) {
		return nil
	}
	return fmt.Errorf("%s may protect this resource, and could not be published; fix that error and apply again", p.missing[0])
}

// sortProtectionsFirst orders a batch so that, if it is split, each protection is sent before what it may
// protect: rules and lists, then load balancers, then the rest.
func sortProtectionsFirst(batch []group) {
	rank := func(g group) int {
		switch {
		case slices.ContainsFunc(g, func(c *call) bool { return c.edit.Protects && !c.edit.Exposes }):
			return 0
		case slices.ContainsFunc(g, func(c *call) bool { return c.edit.Protects }):
			return 1
		}
		return 2
	}
	slices.SortStableFunc(batch, func(a, b group) int { return cmp.Compare(rank(a), rank(b)) })
}

// resolvableCodes holds the codes of the effects that another resource of the same plan can remove.
var resolvableCodes = []string{evidence.CodeAuthUntested, evidence.CodeCopyUnprotected}

// certainRefusal returns an error if the impact of a protecting edit shows that its apply will be refused,
// whatever the traffic and the rest of the plan.
func certainRefusal(edits []Edit, impact *client.Impact, accept []string) error {
	if impact == nil || !slices.ContainsFunc(edits, func(e Edit) bool { return e.Protects }) {
		return nil
	}
	isCertain := func(e client.ImpactEffect) bool {
		return e.Cause == evidence.CauseEdit && !slices.Contains(resolvableCodes, e.Code)
	}
	missing := slices.DeleteFunc(slices.Clone(impact.Effects), func(e client.ImpactEffect) bool { return !needsConsent(e, accept) })
	if !slices.ContainsFunc(missing, isCertain) {
		return nil
	}
	return fmt.Errorf("the change needs consent:\n\n%s", describeHarm(missing, accept))
}
