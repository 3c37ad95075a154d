package console

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/console/form"
	"github.com/guardyn-edge/guardyn/internal/config/kinds"
	"github.com/guardyn-edge/guardyn/internal/config/site"
	"github.com/guardyn-edge/guardyn/zone"
)

// A site is paused by its maintenance option, which is published and undone like any other. Earlier
// releases added a rule instead, which resuming still deletes.

// pauses returns a test for the rules with which earlier releases paused a site.
func pauses(host string) func(zone.Rule) bool {
	return func(rule zone.Rule) bool {
		blocksHost := rule.Expression == "http.host == "+strconv.Quote(host) && rule.Action == zone.ActionBlock
		return blocksHost && rule.Parameters.Status == http.StatusServiceUnavailable && enabled(rule.Enabled)
	}
}

// customRules returns the rules of a zone's custom phase, and their revision.
func customRules(r *request, zoneName string) ([]zone.Rule, int64, error) {
	set, revision, err := r.api.Ruleset(r.ctx, zoneName, string(zone.PhaseCustom))
	if isStatus(err, http.StatusNotFound) {
		return nil, 0, nil
	}
	if err != nil {
		return nil, 0, err
	}
	return set.Rules, revision, nil
}

// resumes reports whether to offer Resume instead of Pause. Those who can only save act on the draft.
func (r *request) resumes(s siteView) bool {
	if r.publishesEdits() && s.isLive() && !s.hasPauseRule {
		return s.isPaused()
	}
	return s.isPausedInDraft()
}

// pauseSite pauses a site, or resumes a paused one.
func pauseSite(r *request) error {
	host, err := site.ParseHost(r.param("host"))
	if err != nil || strings.HasPrefix(host.String(), "*") {
		return errNoPage
	}
	s, err := r.findSite(r.zone, host.String())
	if err != nil {
		return err
	}
	pausing := !r.resumes(s)
	verb, effect := "Resume", "Visitors will reach "+s.Host+" again."
	if pausing {
		verb, effect = "Pause", "Visitors of "+s.Host+" will get status 503 until you resume it."
	}
	f := form.New("pause", "")
	f.Revision, f.Cancel = fingerprint(s.Revision, s.state.Site.Revision, pausing), r.siteLink(s.SavedSite, sitePath)
	p := r.offerPublication(f)
	p.label = verb + " now"
	if !s.isLive() {
		p.draft = "This site is only a draft."
	}
	save := func() error { return p.setMaintenance(s, pausing) }
	if s.hasPauseRule {
		rules, revision, err := customRules(r, r.zone)
		if err != nil {
			return err
		}
		f.Revision = strconv.FormatInt(revision, 10)
		p.checkDraft(kinds.Ruleset.ID, string(zone.PhaseCustom), "The phase of its rule")
		effect = "This deletes the rule that pauses " + s.Host + "."
		rest := slices.DeleteFunc(slices.Clone(rules), pauses(s.Host))
		save = func() error { return p.writeRules(zone.PhaseCustom, rules, rest) }
	}
	if r.submit(f, save) {
		if p.isRequested() {
			return p.showResult("sites")
		}
		return r.redirect(f.Cancel, saved)
	}
	var help string
	if exempt := s.Config.MaintenanceExempt; pausing && len(exempt) > 0 {
		help = "These clients are still served: " + some(exempt) + "."
	}
	return r.pageOfSite(verb+" site", siteHeading(r, s.SavedSite, verb+" site"), formCard(r, effect, help, f))
}

// setMaintenance edits the live site or else the saved one, so that a pause never publishes a draft.
func (p *publication) setMaintenance(s siteView, on bool) error {
	if p.isRequested() {
		s.Config.Maintenance = on
		return p.publishSite(s.SavedSite, client.Edit{PutSite: &client.SiteEdit{Host: s.Host, Config: s.Config}})
	}
	draft, err := p.r.api.Site(p.r.ctx, s.Host)
	if err != nil {
		return err
	}
	draft.Config.Maintenance = on
	unchanged := client.WriteOptions{IfRevision: draft.Revision}
	return errorOf(p.r.api.PutSite(p.r.ctx, s.Host, draft.Config, client.SiteWriteOptions{WriteOptions: unchanged}))
}
