package session

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// This file keeps a failed apply from leaving a backend unprotected.
//
// Suppose that an apply adds a site, and a ruleset that blocks strangers from it. One of the rules has a
// mistake, so the control plane refuses their batch. The provider then sends the ruleset alone, which fails
// again, and so does not send the site. If the plan's dry run shows the mistake, the apply never starts.

// protections holds the titles of a zone's protecting edits that this command could not publish.
type protections struct {
	mu      sync.Mutex
	missing []string
	signIn  string // that of a site whose new sign-in has failed
	// coming holds those that have had a preview, but no outcome. An apply publishes each edit right
	// after its preview, but on a busy machine another edit can overtake it.
	coming []string
}

func (p *protections) notePreview(e Edit) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if mayProtect(e) {
		p.coming = append(p.coming, e.Title)
	}
}

// awaited reports whether one of the edits may need a protection that is coming, and is not among them.
func (p *protections) awaited(edits []Edit) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	mayNeed := slices.ContainsFunc(edits, func(e Edit) bool { return e.Exposes || e.Lifts })
	isAbsent := func(title string) bool {
		return !slices.ContainsFunc(edits, func(e Edit) bool { return e.Title == title && mayProtect(e) })
	}
	return mayNeed && slices.ContainsFunc(p.coming, isAbsent)
}

// stopAwaiting forgets the protections that were coming, so that one that never comes costs one wait.
func (p *protections) stopAwaiting() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.coming = nil
}

func (p *protections) noteMissing(edits ...Edit) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range edits {
		p.noteOutcome(e)
		if e.Protects && !slices.Contains(p.missing, e.Title) {
			p.missing = append(p.missing, e.Title)
		}
		if e.SignsIn {
			p.signIn = e.Title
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
		p.noteOutcome(e)
		p.missing = slices.DeleteFunc(p.missing, func(title string) bool { return title == e.Title })
	}
}

// noteOutcome ends the wait for e. It is called with the lock held.
func (p *protections) noteOutcome(e Edit) {
	if mayProtect(e) { // a removal has the same title as the resource that takes over its name
		p.coming = slices.DeleteFunc(p.coming, func(title string) bool { return title == e.Title })
	}
}

// checkExposure returns an error if one of the edits may need a protection that is missing.
func (p *protections) checkExposure(edits []Edit) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.signIn != "" && slices.ContainsFunc(edits, func(e Edit) bool { return e.Lifts }) {
		return fmt.Errorf("the sign-in of %s may replace these rules, and could not be published; fix that error and apply again", p.signIn)
	}
	if len(p.missing) == 0 || !slices.ContainsFunc(edits, func(e Edit) bool { return e.Exposes }) {
		return nil
	}
	return fmt.Errorf("%s may protect this resource, and could not be published; fix that error and apply again", p.missing[0])
}

// sortProtectionsFirst orders a batch so that, if it is split, each protection is sent before what it may
// protect or replace: sign-ins, then rules and lists, then load balancers, then the rest.
func sortProtectionsFirst(batch []group) {
	rank := func(g group) int {
		switch {
		case slices.ContainsFunc(g, func(c *call) bool { return c.edit.SignsIn }):
			return 0
		case slices.ContainsFunc(g, func(c *call) bool { return c.edit.Protects && !c.edit.Exposes }):
			return 1
		case slices.ContainsFunc(g, func(c *call) bool { return c.edit.Protects }):
			return 2
		}
		return 3
	}
	slices.SortStableFunc(batch, func(a, b group) int { return cmp.Compare(rank(a), rank(b)) })
}

// resolvableCodes holds the codes of the effects that another resource of the same plan can remove.
var resolvableCodes = []string{evidence.CodeAuthUntested, evidence.CodeCopyUnprotected}

func mayProtect(e Edit) bool { return e.Protects || e.SignsIn }

// impactInNewZone returns the impact of protecting edits in a zone that the plan creates, or nil. A change set
// needs a zone, but the dry run of a sync does not.
func (z *Zone) impactInNewZone(ctx context.Context, edits []Edit) *client.Impact {
	if !slices.ContainsFunc(edits, mayProtect) {
		return nil
	}
	file := gitops.Zone{Name: z.Name, Objects: map[gitops.ObjectKey][]byte{}}
	for _, op := range z.planned {
		// Rules can refer to lists and pools. A site's other objects need its records.
		for _, k := range []*kinds.Kind{kinds.Ruleset.Kind, kinds.List.Kind, kinds.Pool.Kind} {
			if op.Kind == k.ID {
				file.Objects[gitops.ObjectKey{Kind: k, Name: op.Name}] = op.Value
			}
		}
	}
	document, err := file.Document(nil)
	if err != nil {
		return nil
	}

	request := client.SyncRequest{Files: []client.SyncFile{{Name: z.Name.String(), JSON: document}}, Publish: true}
	diff, err := z.session.API.SyncDiff(ctx, request)
	if err != nil || diff.Plan == nil { // the apply reports the error
		return nil
	}
	return diff.Plan.Impact
}

// certainRefusal returns an error if the impact of a protecting edit shows that its apply will be refused,
// whatever the traffic and the rest of the plan.
func certainRefusal(edits []Edit, impact *client.Impact, accept []string) error {
	if impact == nil || !slices.ContainsFunc(edits, mayProtect) {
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
