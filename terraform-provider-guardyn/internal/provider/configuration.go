package provider

import (
	"context"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-go/tftypes"

	"github.com/guardyn-edge/guardyn/terraform-provider-guardyn/internal/source"
	"github.com/guardyn-edge/guardyn/zone"
)

// checkKeys reports the keys that Terraform would drop from the nested values of resources.
func (p guardyn) checkKeys(ctx context.Context, files *source.Config, diags *diag.Diagnostics) {
	types := map[string]tftypes.Object{}
	for _, create := range p.Resources(ctx) {
		var metadata resource.MetadataResponse
		var described resource.SchemaResponse
		r := create()
		r.Metadata(ctx, resource.MetadataRequest{}, &metadata)
		r.Schema(ctx, resource.SchemaRequest{}, &described)
		types[metadata.TypeName] = described.Schema.Type().TerraformType(ctx).(tftypes.Object)
	}
	for _, key := range files.UnknownKeys(types) {
		diags.AddError("Unknown key", key.String())
	}
}

// setsCompression returns a function that reports whether a guardyn_settings resource may decide a
// zone's compression. The live zone cannot show that, because false is also the default.
func setsCompression(files *source.Config) func(zone.Name) bool {
	zones, complete := files.ZonesSetting(typeName+"_settings", compression)
	return func(apex zone.Name) bool {
		return !complete || slices.ContainsFunc(zones, func(name string) bool { return sameDomain(name, apex.String()) })
	}
}
