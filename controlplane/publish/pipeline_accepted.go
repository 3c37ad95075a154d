package publish

import (
	"context"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/guards"
)

// This file records the harm that an author has accepted or overridden. It goes into the zone's audit
// entry, because every publication has one, whether or not it was a queued change.

// Limits on the description of accepted harm.
const (
	maxAcceptedParts = 3
	maxAcceptedPart  = 200 // bytes
)

// recallHarm returns what earlier replays have predicted for a version that skips replay. An author
// often adds blanket consent after a refusal.
func (s *pipeline) recallHarm(ctx context.Context, c *candidate) []evidence.ImpactEffect {
	consents := func(queued *change.Change) bool { return queued.Consent.Disruption }
	mayHaveConsent := len(c.changes) == 0 || c.method.AcceptImpact || slices.ContainsFunc(c.changes, consents)
	if c.impact != nil || c.rollback || c.adoption || !mayHaveConsent {
		return nil
	}
	return s.previews.Recall(ctx, c.Sides())
}

// addAccepted adds the accepted harm of one zone to the detail of its audit entry, in words that the
// zone's workspace may read. queued is nil if the version has no changes.
func (c *candidate) addAccepted(detail map[string]any, z snapshot.ZoneChange, queued *change.Change, recalled []evidence.ImpactEffect) {
	effects := recalled
	if c.impact != nil {
		effects = c.impact.Effects
	}
	zones := []snapshot.ZoneChange{z}
	harm := rollout.Unaccepted(rollout.EffectsOf(effects, zones), nil)
	isSafe := queued != nil && queued.Safe
	if isSafe { // any other effect has needed no consent from this author
		harm = slices.DeleteFunc(harm, func(e evidence.ImpactEffect) bool { return !evidence.Accepts(queued.Accept, &e) })
	}
	var parts []string
	var share float64
	for _, e := range c.Sides().Conceal(harm, zones) {
		parts = append(parts, e.Name+": "+e.Text())
		share = max(share, e.Share, e.PageShare, e.ClientShare)
	}
	if slices.ContainsFunc(c.expired, func(p *model.Problem) bool { return p.Zone == z.Name.String() }) {
		parts = append(parts, "an expired certificate (--allow-expired)")
	}
	if len(parts) > 0 {
		detail["accepted_predicted"] = true
	}
	hasOtherParts := len(parts) > len(harm) || len(c.overrides(z)) > 0
	if !hasOtherParts && onlyRequireAuth(harm, model.ZoneIn(c.Snap, z.ID)) {
		detail["accepted_only_auth"] = true
	}
	// A way back overrides guards as a matter of course, and a responder must not take it for the mistake.
	isWayBack := c.rollback || (queued != nil && queued.Restores())
	if !isWayBack {
		if parts == nil {
			parts = c.unpredictedHarm(z, queued)
		}
		parts = append(firstParts(parts), c.overrides(z)...)
	} else {
		parts = firstParts(parts)
	}
	if len(parts) == 0 {
		return
	}
	detail["accepted"] = strings.Join(parts, "; ")
	if share > 0 {
		detail["accepted_share"] = share
	}
	if c.stored != nil {
		detail["from_version"] = c.Live.Version
	}
}

// onlyRequireAuth reports whether there are effects, and each is that visitors must pass a password or a
// sign-in of z, which may be nil.
func onlyRequireAuth(effects []evidence.ImpactEffect, z *zone.Zone) bool {
	if len(effects) == 0 {
		return false
	}
	causes := map[string]bool{}
	for _, g := range guards.Of(z) {
		causes[g.Cause()] = true
	}
	// A page that an edit exempts from a password has the same cause, but another kind.
	isOther := func(e evidence.ImpactEffect) bool { return e.Kind != evidence.KindRequest || !causes[e.Cause] }
	return !slices.ContainsFunc(effects, isOther)
}

// unpredictedHarm describes what an author has accepted if replay has predicted nothing.
func (c *candidate) unpredictedHarm(z snapshot.ZoneChange, queued *change.Change) (parts []string) {
	if queued != nil && queued.Safe {
		if len(queued.Accept) > 0 && c.method.ConfirmWindow > 0 && z.Repeat == "" {
			return []string{"failures in its trial (--accept)"}
		}
		return nil
	}
	hasConsent := queued == nil || queued.Consent.Disruption
	if !hasConsent || !z.Disruptive {
		return nil
	}
	for _, l := range z.Lines {
		if l.Disruptive && l.Kind != "zone" { // such a line can name another workspace's zone
			parts = append(parts, l.Kind+" "+l.Text)
		}
	}
	const risk = "can interrupt traffic (--accept-disruption)"
	if parts == nil {
		return []string{risk}
	}
	parts[0] = risk + ": " + parts[0]
	return parts
}

// overrides lists the guards that the publication has set aside. It omits the operator's reason, which
// may concern other workspaces.
func (c *candidate) overrides(z snapshot.ZoneChange) (parts []string) {
	if z.Repeat != "" {
		parts = append(parts, "repeats an edit that was rolled back")
	}
	if c.method.AcceptImpact {
		parts = append(parts, "whatever replay predicts (--accept-impact)")
	}
	if c.method.Override != "" {
		parts = append(parts, "skips a freeze or the required rollout (--override)")
	}
	return parts
}

func firstParts(all []string) (parts []string) {
	for _, part := range all[:min(len(all), maxAcceptedParts)] {
		parts = append(parts, safetext.Clip(part, maxAcceptedPart))
	}
	return plural.WithRest(parts, len(all))
}
