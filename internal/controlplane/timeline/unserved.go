package timeline

import (
	"reflect"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/internal/config/zonediff"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/zone"
)

// afterValue returns the new value of an edit, as it compares with the old one. The old value of an
// operation comes from the live zone, which has neither descriptions nor disabled rules and
// origins. The new value has them all, so they would seem to be added.
func afterValue(e change.Edit) []byte {
	mayBeDisabled := e.Kind == zonediff.Ruleset || e.Kind == zonediff.Pool
	if !mayBeDisabled || !e.After.Exists() {
		return e.After.JSON()
	}
	before, errBefore := zonediff.Object(e.Item).Decode(e.Before.JSON())
	after, errAfter := zonediff.Object(e.Item).Decode(e.After.JSON())
	if errBefore != nil || errAfter != nil { // a later release may have stored it
		return e.After.JSON()
	}
	var trimmed zonediff.Value
	switch now := after.(type) {
	case zone.Pool:
		was, _ := before.(zone.Pool)
		now.Origins = slices.DeleteFunc(slices.Clone(now.Origins), func(o zone.Origin) bool {
			wasListed := slices.ContainsFunc(was.Origins, func(old zone.Origin) bool { return old.Name == o.Name })
			return isDisabled(o.Enabled) && !wasListed
		})
		trimmed = now
	case []zone.Rule:
		was, _ := before.([]zone.Rule)
		trimmed = comparableRules(was, now, e.ServesAs(e.Before, e.After))
	}
	if reflect.DeepEqual(trimmed, after) {
		return e.After.JSON()
	}
	text, _ := json.Marshal(trimmed, json.Deterministic(true)) // it was decoded from JSON
	return text
}

// comparableRules keeps a rule that the edit has disabled. It keeps the description of an old rule
// only if the edit changes nothing that is served, because it is then the likely subject.
func comparableRules(was, now []zone.Rule, servesTheSame bool) (kept []zone.Rule) {
	for _, r := range now {
		at := slices.IndexFunc(was, func(old zone.Rule) bool {
			return old.Expression == r.Expression && old.Action == r.Action && reflect.DeepEqual(old.Parameters, r.Parameters)
		})
		if at < 0 && isDisabled(r.Enabled) {
			continue
		}
		if at >= 0 && was[at].Description == "" && !servesTheSame {
			r.Description = ""
		}
		kept = append(kept, r)
	}
	return kept
}

func isDisabled(enabled *bool) bool { return enabled != nil && !*enabled }
