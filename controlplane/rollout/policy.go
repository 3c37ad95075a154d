package rollout

import (
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/policy"
)

// policyProblems validates each setting in p.
func policyProblems(p Policy) []*model.Problem {
	var found []*model.Problem
	for _, k := range policy.Keys() {
		if err := k.Check(k.Get(p)); err != nil {
			found = append(found, model.NewProblem(k.Name, k.Name+"_invalid", "invalid %s %.140q: %v", k.Name, k.Get(p), err))
		}
	}
	return found
}

// addPolicy adds the settings in p that differ from their defaults to an audit entry's fields.
func addPolicy(fields map[string]any, p Policy) {
	for _, k := range policy.Keys() {
		if v := k.Get(p); v != k.Default {
			fields[k.Name] = v
		}
	}
}

// AddAuditFields adds the settings of a rollout to an audit entry's fields.
func (h *Method) AddAuditFields(fields map[string]any) {
	fields["deadline"] = h.Deadline.String()
	fields["confirm_window"] = h.ConfirmWindow.String()
	addPolicy(fields, Policy{Trial: h.Policy.Trial})
}

// overrideTrial applies a request's trial settings. It reports those that would have no effect
// because the rollout has no trial.
func (h *Method) overrideTrial(e TrialEdit) []*model.Problem {
	edit := PolicyEdit{TrialEdit: e}
	h.Policy = h.Policy.With(edit)
	if h.ConfirmWindow > 0 {
		return nil
	}
	var found []*model.Problem
	requested := Policy{}.With(edit)
	for _, k := range policy.Keys() {
		if k.Get(requested) != k.Default {
			found = append(found, model.NewProblem(k.Name, k.Name+"_without_window",
				"%s requires a coordinated rollout with a confirm window: request one, or omit the setting", k.Name))
		}
	}
	return found
}
