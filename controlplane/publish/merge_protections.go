package publish

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
)

// runProtected is like runChangeSet, but treats saved protections as runAlone does. So a sync or Terraform
// cannot publish the site for which a colleague has saved a rule, any more than --now can.
func (m *merger) runProtected(ctx context.Context, z *change.Zone, c *change.Change, content *change.ZoneContent) error {
	live, savedBefore := z.Live, z.Saved
	if err := runChangeSet(z, content); err != nil {
		return err
	}
	// Comparing whole zones is slow, and hundreds of record edits can share a version.
	if !slices.ContainsFunc(content.Edits, mayExpose) || z.Saved == nil {
		return nil
	}
	if exposed, _ := build.UnprotectedPart(z.Saved, servedOrNil(live), z.Live.Served()); len(exposed) == 0 {
		return nil
	}

	editors, err := m.builder.PendingEditors(ctx, []zone.ID{z.Ref.ID})
	if err != nil {
		return err
	}
	rest := leftBehind{live: servedOrNil(live), savedBefore: savedBefore, editors: editors, accepted: c.Accept}
	if _, err := rest.find(z); err != nil {
		return err
	}
	if why := rest.whyUnprotected(content); why != nil {
		return why
	}
	return rest.checkRolledBack(z, content)
}

func mayExpose(e change.Edit) bool {
	isProxied := func(r zone.Record) bool { return r.Proxied }
	return !e.IsRecords() || slices.ContainsFunc(e.Before.Records, isProxied) || slices.ContainsFunc(e.After.Records, isProxied)
}

// checkRolledBack refuses to serve new content without a protection that was rolled back, unless the
// author accepts that. They may not know that it is gone.
func (l leftBehind) checkRolledBack(z *change.Zone, content *change.ZoneContent) error {
	all, _ := build.UnprotectedPart(z.Saved, l.live, l.next)
	ofDrafts, _ := build.UnprotectedPart(l.saved, l.live, l.next)
	exposed := all.Except(ofDrafts)
	if len(exposed) > 0 && l.mayBeRepair(content, nil) {
		// The whole zone is served without such a rule already. Asking would stop every deploy.
		exposed = exposed.Where(isForNamedHosts)
	}
	if len(exposed) == 0 {
		return nil
	}

	effect := l.effectOf(exposed, "served without "+exposed.Names()+", which was rolled back")
	if evidence.Accepts(l.accepted, &effect) {
		return nil
	}
	why := change.Because(change.CodeExposure, "this edit would serve pages without %s, which was rolled back", exposed.Names())
	why.Effects = []evidence.ImpactEffect{effect}
	return change.WithFix(why, "publish that protection again first, or discard it if no page needs it")
}

func isForNamedHosts(f exposure.Finding) bool {
	return f.Rule == nil || len(exposure.HostsOf(f.Rule)) > 0
}

// effectOf returns the effect that a new backend goes live without some saved protections.
func (l leftBehind) effectOf(exposed exposure.Findings, after string) evidence.ImpactEffect {
	apex, hosts := l.next.Name.String(), exposed.Hosts()
	name := apex
	if len(hosts) == 1 {
		name = hosts[0].String()
	}
	return evidence.EditEffect(codeMayOpen, apex, name, "the new backend's pages", after, fmt.Sprint(hosts, exposed.Clauses()))
}
