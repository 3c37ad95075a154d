package provider

import (
	"maps"

	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-go/tftypes"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/terraform-provider-guardyn/internal/session"
)

// An operator who pauses a site does not update its configuration. A site or load balancer without the
// attribute maintenance therefore keeps its pause. It also keeps the exempt addresses and the retry time
// of that pause, unless it sets them.

const maintenance = "maintenance"

var pauseAttributes = []string{maintenance, "maintenance_exempt", "maintenance_retry_after"}

func (t itemType) canPause() bool { return t.attributes[maintenance] != nil }

// computePause lets the attributes of a pause have values that the configuration lacks.
func computePause(attributes map[string]schema.Attribute) {
	for _, name := range pauseAttributes {
		switch a := attributes[name].(type) {
		case schema.BoolAttribute:
			a.Computed = true
			a.Description += " If it is omitted, a pause is kept, with its exempt addresses and retry time."
			attributes[name] = a
		case schema.ListAttribute:
			a.Computed = true
			attributes[name] = a
		case schema.StringAttribute:
			a.Computed = true
			attributes[name] = a
		}
	}
}

// planPause gives the attributes of a pause their planned values. state is empty for a new resource.
func planPause(planned, config, state map[string]tftypes.Value) {
	if !config[maintenance].IsKnown() { // the apply plans them again
		return
	}
	keepsPause := config[maintenance].IsNull() && state[maintenance].Equal(tftypes.NewValue(tftypes.Bool, true))
	for _, name := range pauseAttributes {
		planned[name] = config[name]
		if keepsPause && config[name].IsNull() {
			planned[name] = state[name]
		}
	}
}

// withPauseOf returns a configured value with the pause that it keeps from current.
func withPauseOf(current, value fields) fields {
	if value[maintenance] != nil || current[maintenance] != true {
		return value
	}
	value = maps.Clone(value)
	for _, name := range pauseAttributes {
		if value[name] == nil && current[name] != nil {
			value[name] = current[name]
		}
	}
	return value
}

// keepingPause returns the step that updates an item. It takes the pause from the live zone, because a
// saved plan may be older than the pause, or than its end.
func (r *itemResource) keepingPause(at address, before, next fields) session.Step {
	return func(d *session.Draft) ([]client.Operation, error) {
		live, err := d.Live()
		if err != nil {
			return nil, err
		}
		current, err := r.item.read(live, at)
		if err != nil {
			return nil, err
		}
		return r.item.operations(d, at, before, withPauseOf(current, next))
	}
}
