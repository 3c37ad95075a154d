package provider

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-go/tftypes"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/terraform-provider-guardyn/internal/session"
	"github.com/guardyn-edge/guardyn/zone"
)

// item is a kind of zone content that change sets publish. Its methods make no requests, except
// through a draft.
type item interface {
	describe() itemType
	// parseKey returns the normal form of the values that identify an item in its zone.
	parseKey(apex zone.Name, key []string) ([]string, error)
	// check validates a value, regardless of the zone's content.
	check(at address, value fields) error
	// read returns the live value in normal form, or nil if the item does not exist.
	read(live *session.Live, at address) (fields, error)
	// expect returns what read would return after value was published, and whether publishing it would
	// leave what nodes serve as it is.
	expect(live *session.Live, at address, value fields) (normal fields, served bool, err error)
	// names returns what the item occupies in its zone. An item that replaces it has one of the same.
	names(at address, value fields) []string
	// markAccess records in e how turning one value into another can affect strangers. Either may be nil.
	markAccess(e *session.Edit, before, next fields)
	// operations turns one value into another. If before is nil, the item must not exist. If next is
	// nil, it is deleted.
	operations(d *session.Draft, at address, before, next fields) ([]client.Operation, error)
}

type itemType struct {
	name, description string
	keys              []string // the attributes that identify an item in its zone
	// movesInPlace means that other keys are an update, which removes and adds the item in one change.
	// That does not suit an item that others refer to.
	movesInPlace bool
	attributes   map[string]schema.Attribute
	// keepsOmitted names the attribute, if any, that keeps its live value if the configuration omits it.
	keepsOmitted string
}

// address identifies an item. It is in normal form.
type address struct {
	zone zone.Name
	key  []string
}

func (a address) String() string {
	return strings.Join(append([]string{a.zone.String()}, a.key...), "/")
}

// itemResource is the resource for any item.
type itemResource struct {
	base
	item item
	keys []string // with the zone
	typ  itemType
}

func newItemResource(i item) func() resource.Resource {
	t := i.describe()
	computePause(t.attributes)
	t.attributes["zone"] = schema.StringAttribute{Required: true, Description: "The zone's name."}
	t.attributes["id"] = schema.StringAttribute{Computed: true, Description: "The import ID, in normal form."}
	return func() resource.Resource {
		return &itemResource{base: base{name: t.name}, item: i, typ: t, keys: append([]string{"zone"}, t.keys...)}
	}
}

func (r *itemResource) Schema(_ context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{Description: r.typ.description + importNote(r.keys...), Attributes: r.typ.attributes}
}

// split divides a configuration or state into the item's address and its value.
func (r *itemResource) split(v tftypes.Value) (at address, value fields, err error) {
	value = toJSON(v).(fields)
	key := make([]string, len(r.keys))
	for i, name := range r.keys {
		key[i], _ = value[name].(string)
		delete(value, name)
	}
	delete(value, "id")
	if at.zone, err = zone.ParseName(key[0]); err != nil {
		return at, nil, fmt.Errorf("zone: %w", err)
	}
	at.key, err = r.item.parseKey(at.zone, key[1:])
	return at, value, err
}

// edit returns what turns the prior state into the configuration. Either can be null. After an error,
// the result has no steps.
func (r *itemResource) edit(ctx context.Context, prior, config tftypes.Value) (at address, e session.Edit, err error) {
	var from address
	var before, next fields
	var held, wanted []string
	if !prior.IsNull() {
		from, before, err = r.split(prior)
		if err != nil {
			return from, e, err
		}
		at, held = from, r.item.names(from, before)
	}
	if !config.IsNull() {
		at, next, err = r.split(config)
		if err != nil {
			return at, e, err
		}
		wanted = r.item.names(at, next)
	}
	e = session.Edit{Title: strings.ReplaceAll(r.name, "_", " ") + " " + at.String(), Frees: without(held, wanted), Claims: without(wanted, held)}
	r.item.markAccess(&e, before, next)
	if next != nil {
		err = sealKeys(ctx, r.session.API, r.typ.attributes, before, next)
		if err == nil {
			err = r.item.check(at, next)
		}
	}
	step := func(at address, before, next fields) session.Step {
		return func(d *session.Draft) ([]client.Operation, error) { return r.item.operations(d, at, before, next) }
	}
	switch {
	case err != nil:
	case next == nil:
		e.Remove = step(from, before, nil)
	case before != nil && from.String() != at.String(): // it moves in place
		e.Frees, e.Claims = held, wanted
		e.Remove, e.Write = step(from, before, nil), step(at, nil, withPauseOf(before, next))
	case before != nil && r.typ.canPause():
		e.Write = r.keepingPause(at, before, next)
	default:
		e.Write = step(at, before, next)
	}
	return at, e, err
}

func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}

func (r *itemResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	prior, none := req.State.Raw, tftypes.NewValue(req.State.Raw.Type(), nil)
	if req.Plan.Raw.IsNull() {
		r.preview(ctx, prior, none, &resp.Diagnostics)
		return
	}
	config, state := attributeValues(req.Config.Raw), attributeValues(prior)
	id := tftypes.NewValue(tftypes.String, tftypes.UnknownValue)
	if r.knowsKeys(config) {
		at, _, err := r.split(req.Config.Raw)
		if failed(&resp.Diagnostics, "Invalid "+typeName+"_"+r.name, err) {
			return
		}
		id = tftypes.NewValue(tftypes.String, at.String())
	}
	planned := attributeValues(req.Plan.Raw)
	planned["id"] = id
	if r.typ.canPause() {
		pausedOutside := isPaused(prior) && !ownsPause(ctx, req.Private, prior, &resp.Diagnostics)
		planPause(planned, config, state, pausedOutside)
	}
	if name := r.typ.keepsOmitted; name != "" && config[name].IsNull() {
		planned[name] = config[name]
		if !prior.IsNull() && r.staysInPlace(prior, config) {
			planned[name] = state[name]
		}
	}
	if resp.Plan.Raw = tftypes.NewValue(prior.Type(), planned); resp.Plan.Raw.Equal(prior) {
		return
	}
	if !prior.IsNull() && !r.staysInPlace(prior, config) {
		for _, name := range r.keys {
			if !config[name].Equal(state[name]) {
				resp.RequiresReplace.Append(path.Root(name))
			}
		}
		r.preview(ctx, prior, none, &resp.Diagnostics)
		prior = none
	}
	if req.Config.Raw.IsFullyKnown() {
		r.preview(ctx, prior, withResume(req.Config.Raw, prior, resp.Plan.Raw), &resp.Diagnostics)
	}
}

func (r *itemResource) knowsKeys(config map[string]tftypes.Value) bool {
	return !slices.ContainsFunc(r.keys, func(name string) bool { return !config[name].IsKnown() })
}

// staysInPlace reports whether an update can turn the prior state into the configuration.
func (r *itemResource) staysInPlace(prior tftypes.Value, config map[string]tftypes.Value) bool {
	state := attributeValues(prior)
	config = maps.Clone(config)
	if r.typ.movesInPlace { // only the zone must be the same
		for _, key := range r.typ.keys {
			config[key] = state[key]
		}
	}
	if !r.knowsKeys(config) {
		return false
	}
	at, _, err := r.split(tftypes.NewValue(prior.Type(), config))
	return err == nil && state["id"].Equal(tftypes.NewValue(tftypes.String, at.String()))
}

func (r *itemResource) preview(ctx context.Context, prior, config tftypes.Value, diags *diag.Diagnostics) {
	at, e, err := r.edit(ctx, prior, config)
	z := r.session.Zone(at.zone)
	if failed(diags, "Invalid "+typeName+"_"+r.name, err) {
		z.NoteFailure(e) // a value that was unknown in the plan is first checked during the apply
		return
	}
	warnings, err := z.Preview(ctx, e)
	warn(diags, warnings)
	failed(diags, "Cannot publish "+e.Title, err)
}

// publish reports whether the change is live.
func (r *itemResource) publish(ctx context.Context, prior, config tftypes.Value, diags *diag.Diagnostics) bool {
	at, e, err := r.edit(ctx, prior, config)
	z := r.session.Zone(at.zone)
	if err == nil {
		var warnings []session.Warning
		warnings, err = z.Publish(ctx, e)
		warn(diags, warnings)
	} else {
		z.NoteFailure(e)
	}
	if session.IsNotFound(err) {
		err = fmt.Errorf("%w; check that zone %s exists, and that the token may edit it", err, at.zone)
	}
	return !failed(diags, "Cannot publish "+cmp.Or(e.Title, r.name), err)
}

func (r *itemResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	none := tftypes.NewValue(req.Plan.Raw.Type(), nil)
	if r.publish(ctx, none, req.Config.Raw, &resp.Diagnostics) && r.sameWorkspace(ctx, resp.Private, &resp.Diagnostics) {
		resp.State.Raw = req.Plan.Raw
		r.recordPause(ctx, resp.Private, isPaused(req.Config.Raw), &resp.Diagnostics)
	}
}

func (r *itemResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	wanted, err := r.withIgnoredChanges(req.Config.Raw, req.Plan.Raw)
	if failed(&resp.Diagnostics, "Invalid "+typeName+"_"+r.name, err) {
		return
	}
	wanted = withResume(wanted, req.State.Raw, req.Plan.Raw)
	if r.publish(ctx, req.State.Raw, wanted, &resp.Diagnostics) {
		resp.State.Raw = req.Plan.Raw
		r.recordPause(ctx, resp.Private, isPaused(wanted), &resp.Diagnostics)
	}
}

// withIgnoredChanges returns the configuration that an update was planned for. Terraform applies
// ignore_changes to the plan, but not to the configuration that it passes to the apply.
func (r *itemResource) withIgnoredChanges(config, plan tftypes.Value) (tftypes.Value, error) {
	keptAttributes := append([]string{r.typ.keepsOmitted}, pauseAttributes...)
	return tftypes.Transform(plan.Copy(), func(at *tftypes.AttributePath, planned tftypes.Value) (tftypes.Value, error) {
		name, _ := at.LastStep().(tftypes.AttributeName)
		found, _, err := tftypes.WalkAttributePath(config, at)
		configured, _ := found.(tftypes.Value)
		switch {
		case err != nil: // the configuration lacks an ignored element
			return planned, nil
		case name == privateKey: // a plan has no write-only values
			return configured, nil
		case name != "" && slices.Contains(keptAttributes, string(name)) && configured.IsNull(): // the live zone decides
			return configured, nil
		}
		return planned, nil
	})
}

func (r *itemResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	r.publish(ctx, req.State.Raw, tftypes.NewValue(req.State.Raw.Type(), nil), &resp.Diagnostics)
}

func (r *itemResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	if r.sameWorkspace(ctx, resp.Private, &resp.Diagnostics) {
		state, err := r.refresh(ctx, req.State.Raw)
		if !failed(&resp.Diagnostics, "Cannot read "+typeName+"_"+r.name, err) {
			resp.State.Raw = state
			owns := ownsPause(ctx, resp.Private, req.State.Raw, &resp.Diagnostics) && isPaused(state)
			r.recordPause(ctx, resp.Private, owns, &resp.Diagnostics)
		}
	}
}

// refresh returns the state that describes the live item, which is null if there is none. An attribute
// keeps its spelling if it means the same as the live one.
func (r *itemResource) refresh(ctx context.Context, state tftypes.Value) (tftypes.Value, error) {
	t := state.Type().(tftypes.Object)
	gone, attributes := tftypes.NewValue(t, nil), attributeValues(state)
	at, value, err := r.split(state)
	if err != nil {
		return state, err
	}
	live, err := r.session.Zone(at.zone).Live(ctx)
	if err != nil || !live.Published {
		return gone, err
	}
	var expected fields
	if imported := attributes["id"].IsNull(); !imported {
		// A value that no longer fits the zone has drifted.
		normal, served, err := r.item.expect(live, at, value)
		if err == nil && served {
			return state, nil
		}
		expected = normal
	}
	actual, err := r.item.read(live, at)
	if err != nil || actual == nil {
		return gone, err
	}
	for name, a := range t.AttributeTypes {
		have := fromJSON(a, actual[name])
		if !slices.Contains(r.keys, name) && (expected == nil || !have.Equal(fromJSON(a, expected[name]))) {
			attributes[name] = have
		}
	}
	attributes["id"] = tftypes.NewValue(tftypes.String, at.String())
	return tftypes.NewValue(t, attributes), nil
}

func (r *itemResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	importKeys(ctx, req.ID, resp, r.keys...)
}

// mustBeNew returns the precondition of an operation.
func mustBeNew(isNew bool) *client.Precondition {
	if !isNew {
		return nil
	}
	return &client.Precondition{Exists: new(false)}
}
