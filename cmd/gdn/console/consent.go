package console

import (
	"cmp"
	"errors"
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

// The form fields that hold consent. A changed plan withdraws all of them.
const (
	fieldAccept     = "accept" // the accept value of each ticked effect
	fieldShown      = "shown"  // the ID of each effect that the form listed
	fieldAsked      = "asked"  // the names of the boxes that a refusal has added
	fieldDisruption = "accept_disruption"
	fieldUnlisted   = "accept_unlisted"
	fieldGive       = "give" // the ID of each unverified zone whose name the user gives away
)

var consentFields = []string{fieldAccept, fieldShown, fieldAsked, fieldDisruption, fieldUnlisted, fieldGive}

var boxLabels = map[string]string{
	fieldDisruption: "I accept that this can interrupt traffic",
	fieldUnlisted:   "I accept any harm that replay could not list",
}

var (
	errUnaccepted = problem(http.StatusConflict, "Nothing was published. Accept each item below if it is intended, or change the configuration.")
	errUnrepaired = problem(http.StatusConflict, "Nothing was published. Correct the cause below first.")
	errEffectGone = problem(http.StatusConflict, "Nothing was published, because you did not accept a harmful effect. The latest replay no longer shows it.")

	errNeedsOperator       = problem(http.StatusForbidden, "Nothing was published. Replay cannot evaluate this disruption, so ask an operator to publish it.")
	errRepeatNeedsOperator = problem(http.StatusForbidden, "Nothing was published. Only an operator can repeat an edit that an operator has undone or rolled back.")
)

// consent collects what a user must accept before a plan is published, and what they have accepted.
type consent struct {
	r    *request
	plan *client.Plan
	// run replays the plan. impact and failed hold its result once replayed is set.
	run      func() (*client.Impact, error)
	replayed bool
	impact   *client.Impact
	failed   error
	// requireReplay is the cluster's setting of that name.
	requireReplay bool
	// isUndo means that the user has no edit to repair.
	isUndo bool

	findings []client.ImpactEffect // of earlier trials; see loadFindings
	refused  []client.ImpactEffect // for which the API has refused this submission
	missing  []string              // the boxes that this submission needed and lacked
}

// grant is consent in the terms of the API.
type grant struct {
	effects            []string
	disruption, impact bool
}

// replay runs the replay once. The result is empty if it failed.
func (c *consent) replay() *client.Impact {
	if !c.replayed {
		c.impact, c.failed = c.run()
		c.replayed, c.impact = true, cmp.Or(c.impact, new(client.Impact))
	}
	return c.impact
}

// loadFindings reads the findings of the trial that stopped the change named in the URL. It adds the
// earlier findings that this change accepted, which would otherwise stop the next trial again.
func (c *consent) loadFindings() error {
	id := c.r.param("stopped")
	if id == "" {
		return nil
	}
	stopped, err := c.r.api.Change(c.r.ctx, id)
	if err != nil {
		return err
	}
	c.findings = trialFindings(stopped)
	if len(stopped.Accept) > 0 {
		recent, err := c.r.api.Changes(c.r.ctx, client.ChangeOptions{Zone: pick(len(stopped.Zones) == 1, stopped.Zones[0], ""), PageOptions: client.PageOptions{Limit: pageSize}})
		if err != nil {
			return err
		}
		for _, earlier := range recent.Items {
			c.findings = append(c.findings, slices.DeleteFunc(trialFindings(&earlier), func(e client.ImpactEffect) bool { return !evidence.Accepts(stopped.Accept, &e) })...)
		}
	}
	c.findings = slices.DeleteFunc(c.findings, func(e client.ImpactEffect) bool {
		return !slices.ContainsFunc(c.plan.Zones, func(z plan.ZoneChange) bool { return z.Name.String() == e.Zone })
	})
	return nil
}

// trialFindings returns the effects that stopped a change, unless replay can find them again.
func trialFindings(c *client.Change) []client.ImpactEffect {
	if c.Reason == nil || c.Reason.Code != "harmful" {
		return nil
	}
	return slices.Clone(c.Reason.Effects)
}

// effects returns the known harmful effects, each of which needs its own box.
func (c *consent) effects() (all []client.ImpactEffect) {
	var listed []string
	for _, e := range slices.Concat(c.refused, evidence.Repetitions(c.plan.Zones), c.findings, cmp.Or(c.impact, new(client.Impact)).Effects) {
		// No value accepts what a node refuses, so only its ID shows that it is listed.
		repeated := evidence.IsRefusal(e) && slices.ContainsFunc(all, func(o client.ImpactEffect) bool { return o.ID == e.ID })
		if e.Harmful && !repeated && !evidence.Accepts(listed, &e) {
			all, listed = append(all, e), append(listed, e.Accept)
		}
	}
	return all
}

// needsRepair reports whether to offer a repair of e instead of consent.
func (c *consent) needsRepair(e client.ImpactEffect) bool {
	return evidence.IsRefusal(e) || (describe.RepairOf(e) != describe.NoRepair && !c.isUndo)
}

// blocks reports whether no consent can publish the effects. What a node refuses stops every method.
func (c *consent) blocks(effects []client.ImpactEffect, safe bool) bool {
	if safe {
		return slices.ContainsFunc(effects, c.needsRepair)
	}
	return slices.ContainsFunc(effects, evidence.IsRefusal)
}

// accepted returns the accept values of the ticked effects.
func (c *consent) accepted() []string {
	return slices.DeleteFunc(slices.Clone(c.r.PostForm[fieldAccept]), func(text string) bool { return acceptedID(text) == "" })
}

// acceptedID returns the effect that an accept value names, or "" if it is malformed.
func acceptedID(text string) string {
	a, _ := evidence.ParseAcceptance(text)
	return a.ID
}

func (c *consent) accepts(e client.ImpactEffect) bool { return evidence.Accepts(c.accepted(), &e) }

// acceptedEarlier returns the ticked values whose effects are not among effects. The form keeps them,
// because the next replay may find such an effect again.
func (c *consent) acceptedEarlier(effects []client.ImpactEffect) []string {
	return first(slices.DeleteFunc(c.accepted(), func(text string) bool {
		id := acceptedID(text)
		return slices.ContainsFunc(effects, func(e client.ImpactEffect) bool { return e.ID == id })
	}), evidence.MaxAccepted)
}

func (c *consent) ticked(box string) bool { return c.r.PostForm.Get(box) != "" }

func (c *consent) asked(box string) bool { return slices.Contains(c.r.PostForm[fieldAsked], box) }

// needs reports whether a box must be ticked, for the safe method or for the others.
func (c *consent) needs(box string, safe bool) bool {
	if model.PublishesAsAdmin(c.r.user) {
		return false // an admin can accept only single effects
	}
	if box == fieldDisruption {
		return c.asked(box) || !safe && c.plan.Disruptive
	}
	return !safe && c.replayed && c.incomplete()
}

// incomplete reports whether the replay is no basis for the flags that accept every effect.
func (c *consent) incomplete() bool {
	i := c.impact
	return c.failed != nil || i.OmittedEffects > 0 && len(i.Effects) > 0 && i.Effects[len(i.Effects)-1].Harmful ||
		c.requireReplay && (i.Nodes == 0 && len(i.Missing) > 0 || len(i.Unreplayed) > 0)
}

// publish calls send if the submission has all the consent that is known to be needed. The API checks
// each effect of a safe change itself. The flags of the other methods accept every effect, so they
// are granted only after a replay whose harmful effects are all ticked.
func (c *consent) publish(safe bool, send func(grant) error) error {
	if !safe || c.asked(fieldDisruption) {
		c.replay()
	}
	if hasCode(c.failed, codePlanChanged) {
		return c.failed
	}
	granted := map[string]bool{}
	for box := range boxLabels {
		if c.needs(box, safe) {
			if granted[box] = c.ticked(box); !granted[box] {
				c.missing = append(c.missing, box)
			}
		}
	}
	if safe && len(c.accepted()) > 0 {
		c.replay() // a box may have been ticked for another method
	}
	err := c.checkEffects()
	if c.blocks(c.effects(), safe) {
		return errUnrepaired
	}
	if err != nil || len(c.missing) > 0 {
		return pick(len(c.missing) > 0, error(errUnaccepted), err)
	}
	if safe {
		return c.noteRefusal(safe, send(grant{effects: c.accepted(), disruption: granted[fieldDisruption]}))
	}
	// Consent to a repetition accepts no harm to traffic.
	isHarm := func(text string) bool {
		return !slices.ContainsFunc(c.plan.Zones, func(z plan.ZoneChange) bool { return z.Repeat == text })
	}
	harm := slices.ContainsFunc(c.accepted(), isHarm) || granted[fieldUnlisted]
	return c.noteRefusal(safe, send(grant{disruption: harm || granted[fieldDisruption], impact: harm}))
}

// checkEffects returns an error unless every effect that is known, or that the user saw, is ticked.
func (c *consent) checkEffects() error {
	ticked := map[string]bool{}
	for _, text := range c.accepted() {
		ticked[acceptedID(text)] = true
	}
	ignored := slices.ContainsFunc(c.r.PostForm[fieldShown], func(id string) bool { return !ticked[id] })
	if ignored {
		c.replay()
	}
	switch {
	case slices.ContainsFunc(c.effects(), func(e client.ImpactEffect) bool { return !c.accepts(e) }):
		return errUnaccepted
	case ignored:
		return errEffectGone
	}
	return nil
}

// noteRefusal adds the consent that the API asks for in err to the form, and returns the error to show.
func (c *consent) noteRefusal(safe bool, err error) error {
	e, ok := errors.AsType[*client.Error](err)
	if !ok {
		return err
	}
	c.refused = e.Effects
	if c.blocks(c.refused, safe) {
		return errUnrepaired
	}
	disruptive := e.Code == "disruptive" && (safe || len(e.Effects) == 0)
	if model.PublishesAsAdmin(c.r.user) {
		switch {
		case e.Code == "rolled_back" && len(e.Effects) == 0: // otherwise the admin can accept them
			return errRepeatNeedsOperator
		case disruptive:
			return errNeedsOperator
		}
	}
	if disruptive && !c.asked(fieldDisruption) {
		c.r.PostForm.Add(fieldAsked, fieldDisruption)
		c.r.PostForm.Del(fieldDisruption) // it may have been ticked for another method
		c.missing = append(c.missing, fieldDisruption)
	}
	return pick(len(c.missing)+len(c.refused) > 0, error(errUnaccepted), err)
}

// addBoxes adds the boxes that are not effects to f, after its submission. A form without a choice of
// methods is safe.
func (c *consent) addBoxes(f *form.Form) {
	f.Section("", "")
	for _, box := range []string{fieldDisruption, fieldUnlisted} {
		chooses := f.Field("method") != nil
		forSafe, forOthers := c.needs(box, true), chooses && c.needs(box, false)
		if !forSafe && !forOthers {
			continue
		}
		field := form.Bind(box, boxLabels[box], new(c.ticked(box))).Require()
		if chooses && forSafe != forOthers {
			field.When("method", pick(forSafe, []string{methodSafe}, []string{"direct", "coordinated", "trial"})...)
		}
		if slices.Contains(c.missing, box) {
			field.Error = form.ErrRequired
		}
		if f.Add(field); c.asked(box) {
			f.Hidden = append(f.Hidden, fieldAsked, box)
		}
	}
}
