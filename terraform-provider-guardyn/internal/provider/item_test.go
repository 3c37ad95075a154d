package provider

import (
	"reflect"
	"testing"

	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/tfsdk"
	"github.com/hashicorp/terraform-plugin-go/tftypes"

	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/terraform-provider-guardyn/internal/session"
	"github.com/guardyn-edge/guardyn/zone"
)

var apex = zone.MustName("example.com")

func liveWith(records []zone.Record) *session.Live {
	return &session.Live{Zone: &gitops.Zone{Name: apex, Records: records}, Published: true}
}

func TestImportedRecordsCanBeWrittenBack(t *testing.T) {
	for _, tt := range [][2]string{
		{"CNAME", "intranet."},
		{"MX", "10 mail."},
		{"MX", "0 ."},
		{"SRV", "1 2 3 sip.example.net."},
		{"ALIAS", "example.net."},
		{"TXT", `"a b" "c\\d" "é"`},
		{"TXT", `"\"quoted\""`},
		{"TXT", `""`},
		{"CAA", `0 issue "ca.example"`},
		{"HTTPS", `1 svc. alpn=h2`},
	} {
		at := address{apex, []string{"a.example.com", tt[0]}}
		records, err := recordSet{}.parse(at, fields{"contents": []string{tt[1]}})
		if err != nil {
			t.Fatalf("%s: %v", tt, err)
		}
		imported, _ := recordSet{}.read(liveWith(records), at)
		if _, served, err := (recordSet{}).expect(liveWith(records), at, imported); err != nil || !served {
			t.Errorf("%s is read as %v, which does not write it: %v", tt, imported, err)
		}
	}
}

func TestPartlyProxiedSetIsDrift(t *testing.T) {
	at := address{apex, []string{"a.example.com", "A"}}
	value := fields{"contents": []string{"192.0.2.1", "192.0.2.2"}}
	records, _ := recordSet{}.parse(at, value)
	records[1].Proxied = true
	expected, _, _ := recordSet{}.expect(liveWith(records), at, value)
	if actual, _ := (recordSet{}).read(liveWith(records), at); reflect.DeepEqual(actual, expected) {
		t.Errorf("both are %v", actual)
	}
}

func TestImportIDOfARecordCanHaveSlashes(t *testing.T) {
	r := newItemResource(recordSet{})().(*itemResource)
	var s resource.SchemaResponse
	r.Schema(t.Context(), resource.SchemaRequest{}, &s)
	resp := resource.ImportStateResponse{State: tfsdk.State{Schema: s.Schema, Raw: tftypes.NewValue(s.Schema.Type().TerraformType(t.Context()), nil)}}
	r.ImportState(t.Context(), resource.ImportStateRequest{ID: "2.0.192.in-addr.arpa/0/26/NS"}, &resp)
	if got, want := toJSON(resp.State.Raw), (fields{"zone": "2.0.192.in-addr.arpa", "name": "0/26", "type": "NS"}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v; %v", got, want, resp.Diagnostics)
	}
}

func TestOmittedHTTPSOnlyKeepsTheValueOfAnExistingSite(t *testing.T) {
	at := address{apex, []string{"www.example.com"}}
	write := func(from *gitops.Zone, options fields) (*gitops.Zone, bool) {
		options["origins"] = []string{"http://192.0.2.1"}
		z, _, err := siteItem{}.write(&session.Live{Zone: from}, at, options)
		if err != nil {
			t.Fatal(err)
		}
		next, _ := gitops.FromConfig(z)
		return next, z.LoadBalancers.At(zone.MustName(at.key[0])).HTTPSOnly
	}
	for want, all := range map[bool][]fields{true: {{}, {"https_only": true, "tls": "none"}}, false: {{"https_only": false}, {"tls": "none"}}} {
		for _, options := range all {
			live, created := write(gitops.NewZone(apex), options)
			if _, updated := write(live, fields{"cache": true}); created != want || updated != want {
				t.Errorf("%v: https_only is %t, and %t after an update without it", options, created, updated)
			}
		}
	}
}
