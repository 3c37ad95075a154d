package console

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
	"github.com/guardyn-edge/guardyn/protocol/policy"
)

// defaultWindow is the confirm window that a form proposes if the cluster has none.
const defaultWindow = client.Duration(5 * time.Minute)

// methodSafe lets the control plane pick the method of a publication.
const methodSafe = "safe"

// bindRollout adds the rollout settings that a publication shares with the cluster's policy, and
// preselects method. The returned function stores the input in s.
func bindRollout(f *form.Form, s *client.ClusterSettings, method string) func() {
	s.ConfirmWindow = cmp.Or(s.ConfirmWindow, max(defaultWindow, 2*s.Soak))
	in := *s // fields that do not apply become zero here, and keep their value in s
	trial := func(field *form.Field) *form.Field { return field.When("method", "trial") }
	f.Add(form.Bind("method", "Rollout method", &method).
		Choose("direct", "Direct: nodes switch at once", "coordinated", "Coordinated: all nodes must accept", "trial", "Trial: revert automatically on harm").Stretch(),
		trial(form.Bind("window", "Confirm window", &in.ConfirmWindow).Require()), trial(form.Bind("soak", "Soak time", &in.Soak).Require()),
		trial(form.Bind("stages", "Stages", &in.Stages).Example("100%").Hint("Such as 1,25%,100%.")),
		trial(form.Bind("bake", "Bake time", &in.Bake).Example("none").Hint("After confirmation.")))
	f.Section("More rollout options", "",
		form.Bind("deadline", "Voting deadline", &in.Deadline).Require().When("method", "coordinated", "trial"),
		trial(form.Bind("margin", "Error margin", &in.Margin).Require()), trial(form.Bind("canary", "Canary label", &in.Canary).Example("none")),
		trial(form.Bind("on_inconclusive", "If inconclusive", &in.OnInconclusive).Choose("", "Confirm", "revert", "Revert")),
	).Folded = true
	return func() {
		s.Rollout, s.ConfirmWindow = method, in.ConfirmWindow
		if method != "direct" {
			s.Deadline = in.Deadline
		}
		if method == "trial" {
			s.Rollout, s.Soak, s.Margin, s.Trial = "coordinated", in.Soak, in.Margin, in.Trial
		}
	}
}

// wholeEdit returns an edit that sets every key of the policy, including those at their default.
func wholeEdit(p client.Policy) (e client.PolicyEdit) {
	for _, k := range policy.Keys() {
		k.Set(&e, k.Get(p))
	}
	return e
}

// bindMethod adds the rollout options of one publication, starting from the cluster's settings. The
// returned function returns nil for the safe method.
func bindMethod(f *form.Form, s *client.ClusterSettings) func() *client.RolloutOptions {
	o, read := new(client.RolloutOptions), bindRollout(f, s, methodSafe)
	method := f.Field("method").HintBy("method", map[string]string{
		methodSafe: "Replays recent traffic, and adds a trial and a bake if replay cannot evaluate the change.",
	})
	method.Options = slices.Insert(method.Options, 0, form.Option{Value: methodSafe, Label: "Safe: check against real traffic"})
	if s.RequireMethod != "" {
		f.Add(form.Bind("override", "Reason for an override", &o.Override).Stretch().When("method", "direct", "coordinated", "trial").
			Hint("Required if the settings are weaker than the cluster's policy."))
	}
	return func() *client.RolloutOptions {
		if method.Value == methodSafe {
			return nil
		}
		read()
		if o.Mode = s.Rollout; o.Mode != "direct" {
			o.ConfirmWindow, o.Deadline = &s.ConfirmWindow, &s.Deadline
		}
		if s.ConfirmWindow > 0 {
			o.Soak, o.Margin, o.TrialEdit = &s.Soak, &s.Margin, wholeEdit(s.Policy).TrialEdit
		}
		return o
	}
}

func editPolicy(r *request) error {
	s, revision, err := r.api.ClusterSettings(r.ctx)
	if err != nil {
		return err
	}
	f := form.New("policy", "Save policy")
	f.Revision = fmt.Sprint(revision)
	read := bindRollout(f, s, pick(s.ConfirmWindow > 0, "trial", s.Rollout))
	nameServers := s.NameServers
	f.Section("Safeguards and automation", "",
		form.Bind("require_method", "Weaker methods", &s.RequireMethod).Choose("", "Allowed", "on", "Need an audited reason"),
		form.Bind("require_replay", "Traffic replay", &s.RequireReplay).Choose("", "Before trials", "on", "Before every apply"),
		form.Bind("auto_publish", "Automatic publishing", &s.AutoPublish).Choose("", "Off", "safe", "Non-disruptive changes"),
		form.Bind("verify_zones", "Tenants' new zones", &s.VerifyZones).Choose("", "Need a proof of ownership", "off", "Need no proof"),
		form.Bind("name_servers", "Name servers of new zones", &nameServers).Example("ns1.example.net, ns2.example.net"))
	if r.submit(f, func() error {
		read()
		edit := s.Edit()
		edit.PolicyEdit, edit.VerifyZones = wholeEdit(s.Policy), &s.VerifyZones
		// An unchanged value may be the control plane's default, which must not become a setting.
		if nameServers != s.NameServers {
			edit.NameServers = &nameServers
		}
		_, _, err := r.api.PutClusterSettings(r.ctx, edit, r.unchanged())
		return placeError(f, err, map[string]string{"rollout": "method", "confirm_window": "window"})
	}) {
		return r.redirect(r.self(), "The policy applies from the next publication.")
	}
	return r.page("Cluster policy", heading("Cluster policy", "How changes reach the nodes."), formCard(r, "Defaults for every publication", "", f))
}
