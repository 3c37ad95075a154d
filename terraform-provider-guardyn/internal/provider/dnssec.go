package provider

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/tfsdk"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/terraform-provider-guardyn/internal/session"
)

type dnssecResource struct{ base }

type dnssecModel struct {
	Zone         types.String `tfsdk:"zone"`
	ProviderKeys []string     `tfsdk:"provider_keys"`
	Phase        types.String `tfsdk:"phase"`
	DS           types.String `tfsdk:"ds"`
}

const (
	phaseDescription = "The current step, as in `gdn dnssec status`."
	dsDescription    = "The DS record that the parent zone should have. It is null until it is safe to enter."
)

func (r *dnssecResource) Schema(_ context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		Description: "The signing of a zone. Destroying the resource only starts to disable it: " +
			"the zone stays signed until its parent has dropped the DS record." + importNote("zone"),
		Attributes: map[string]schema.Attribute{
			"zone": domainAttribute("The zone's name."),
			"provider_keys": schema.SetAttribute{
				Optional: true, ElementType: types.StringType,
				Description: "All DNSKEY records of the provider that a signed zone moves from or to. Emptying the set removes them once that is safe. Refresh does not read them.",
			},
			"phase": schema.StringAttribute{Computed: true, Description: phaseDescription},
			"ds":    schema.StringAttribute{Computed: true, Description: dsDescription},
		},
	}
}

func (r *dnssecResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	r.sameWorkspace(ctx, resp.Private, &resp.Diagnostics)
	r.enable(ctx, req.Plan, &resp.State, &resp.Diagnostics)
}

func (r *dnssecResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	var next dnssecModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &next)...)
	if resp.Diagnostics.HasError() {
		return
	}
	var prior dnssecModel
	resp.Diagnostics.Append(req.State.Get(ctx, &prior)...)
	if len(prior.ProviderKeys) > 0 && len(next.ProviderKeys) == 0 {
		_, err := r.session.API.RemoveDNSSECProviderKeys(ctx, next.Zone.ValueString())
		if failed(&resp.Diagnostics, "Cannot remove the provider's keys", err) {
			return
		}
	}
	r.enable(ctx, req.Plan, &resp.State, &resp.Diagnostics)
}

func (r *dnssecResource) enable(ctx context.Context, plan tfsdk.Plan, state *tfsdk.State, diags *diag.Diagnostics) {
	var m dnssecModel
	if diags.Append(plan.Get(ctx, &m)...); diags.HasError() {
		return
	}
	steady, cancel := r.session.Uninterrupted(ctx)
	defer cancel()
	d, err := r.session.API.EnableDNSSEC(steady, m.Zone.ValueString(), client.EnableDNSSEC{ProviderKeys: m.ProviderKeys})
	if failed(diags, "Cannot enable DNSSEC for "+m.Zone.ValueString(), err) {
		return
	}
	d = r.awaitNodes(ctx, d, diags)
	m.Phase, m.DS = types.StringValue(d.Phase), textOrNull(d.DS)
	diags.Append(state.Set(ctx, m)...)
}

// awaitNodes returns the state of signing once all nodes have confirmed it, or warns that they have not.
func (r *dnssecResource) awaitNodes(ctx context.Context, d *client.DNSSEC, diags *diag.Diagnostics) *client.DNSSEC {
	ctx, cancel := context.WithTimeout(ctx, min(session.ServeTime, r.session.Timeout))
	defer cancel()
	for d.LaggingNodes > 0 {
		if !wait.Sleep(ctx, 250*time.Millisecond) {
			warnLagging(diags, d.LaggingNodes)
			return d
		}
		if next, err := r.session.API.DNSSEC(ctx, d.Zone); err == nil {
			d = next
		}
	}
	return d
}

func warnLagging(diags *diag.Diagnostics, nodes int) {
	diags.AddWarning("Not every node serves the change", fmt.Sprintf("The change is saved, but %d of the nodes have not confirmed it. See gdn status.", nodes))
}

func (r *dnssecResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	var m dnssecModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &m)...); !r.sameWorkspace(ctx, resp.Private, &resp.Diagnostics) {
		return
	}
	live, err := liveZone(ctx, r.session, m.Zone.ValueString())
	d := &client.DNSSEC{Phase: "off"}
	if err == nil && live.Published {
		d, err = r.session.API.DNSSEC(ctx, live.Name.String())
	}
	switch {
	case failed(&resp.Diagnostics, "Cannot read the state of DNSSEC", err):
	case slices.Contains([]string{"off", "removing_ds", "unsigning"}, d.Phase):
		resp.State.RemoveResource(ctx)
	default:
		m.Phase, m.DS = types.StringValue(d.Phase), textOrNull(d.DS)
		resp.Diagnostics.Append(resp.State.Set(ctx, m)...)
	}
}

func (r *dnssecResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var m dnssecModel
	resp.Diagnostics.Append(req.State.Get(ctx, &m)...)
	d, err := r.session.API.DisableDNSSEC(ctx, m.Zone.ValueString())
	if failed(&resp.Diagnostics, "Cannot disable DNSSEC for "+m.Zone.ValueString(), err) {
		return
	}
	if d = r.awaitNodes(ctx, d, &resp.Diagnostics); d.Phase != "off" {
		resp.Diagnostics.AddWarning("The zone is still signed", fmt.Sprintf("Disabling DNSSEC has started. %s\nFollow it with: gdn dnssec status %s", d.Next, d.Zone))
	}
}

func (r *dnssecResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	importKeys(ctx, req.ID, resp, "zone")
}

func textOrNull(text string) types.String {
	if text == "" {
		return types.StringNull()
	}
	return types.StringValue(text)
}
