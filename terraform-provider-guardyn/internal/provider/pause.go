package provider

import (
	"context"
	"maps"
	"strconv"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-go/tftypes"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/terraform-provider-guardyn/internal/session"
)

// An operator who pauses a site does not update its configuration. A site or load balancer without the
// attribute maintenance therefore keeps its pause. It also keeps the exempt addresses and the retry time
// of that pause, unless it sets them. Removing the attribute ends only a pause that the configuration made.

const maintenance = "maintenance"

var pauseAttributes = []string{maintenance, "maintenance_exempt", "maintenance_retry_after"}

func (t itemType) canPause() bool { return t.attributes[maintenance] != nil }

// computePause lets the attributes of a pause have values that the configuration lacks.
func computePause(attributes map[string]schema.Attribute) {
	for _, name := range pauseAttributes {
		switch a := attributes[name].(type) {
		case schema.BoolAttribute:
			a.Computed = true
			a.Description += " If it is omitted, a pause made outside Terraform is kept, with its exempt addresses and retry time."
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

// ownsPauseKey is the key of the private state that records whether the configuration made the pause.
const ownsPauseKey = "owns_pause"

func isPaused(v tftypes.Value) bool {
	return attributeValues(v)[maintenance].Equal(tftypes.NewValue(tftypes.Bool, true))
}

// ownsPause reports whether a state has a pause that the configuration made. Without a record, any counts.
func ownsPause(ctx context.Context, private privateState, state tftypes.Value, diags *diag.Diagnostics) bool {
	recorded, d := private.GetKey(ctx, ownsPauseKey)
	diags.Append(d...)
	return isPaused(state) && string(recorded) != "false"
}

func (r *itemResource) recordPause(ctx context.Context, private privateState, owns bool, diags *diag.Diagnostics) {
	if r.typ.canPause() {
		diags.Append(private.SetKey(ctx, ownsPauseKey, []byte(strconv.FormatBool(owns)))...)
	}
}

// withResume returns the configuration with maintenance = false, if the plan ends a pause without that.
func withResume(config, prior, plan tftypes.Value) tftypes.Value {
	if !isPaused(prior) || !attributeValues(plan)[maintenance].IsNull() {
		return config
	}
	values := attributeValues(config)
	values[maintenance] = tftypes.NewValue(tftypes.Bool, false)
	return tftypes.NewValue(config.Type(), values)
}

// planPause gives the attributes of a pause their planned values. state is empty for a new resource.
func planPause(planned, config, state map[string]tftypes.Value, pausedOutside bool) {
	if !config[maintenance].IsKnown() { // the apply plans them again
		return
	}
	keepsPause := config[maintenance].IsNull() && pausedOutside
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
