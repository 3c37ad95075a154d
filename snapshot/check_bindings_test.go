package snapshot_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/snapshot"
)

func TestWarningsAboutServiceBindings(t *testing.T) {
	const hint = " ipv4hint=192.0.2.9"
	// Each value has a part of the only warning. The warning concerns the first record.
	for records, want := range map[string]string{
		`www HTTPS 1 . alpn="h3,h2"` + hint:                 "without its address hints and protocols other than",
		"www HTTPS 1 . ech=AAEC":                            "without its ech",
		"www SVCB 1 . ipv6hint=2001:db8::9":                 "address hints",
		"www HTTPS 1 . port=8443":                           "another port",
		"www HTTPS 0 example.org.":                          "target is not proxied",
		"_8443._https.www HTTPS 1 ." + hint:                 "target is not proxied",
		"_8443._https.www CNAME example.org.":               "away from the nodes",
		"_dns.www SVCB 1 example.org. alpn=dot" + hint:      "without its address hints;",
		"* HTTPS 1 ." + hint + "|* A 192.0.2.9 proxied":     "address hints",
		"*.www HTTPS 1 ." + hint:                            "",
		"@ HTTPS 1 ." + hint + "|@ ALIAS www.example.com.":  "address hints",
		"svc HTTPS 1 www.example.com." + hint:               "address hints",
		"svc HTTPS 1 a.example.com. alpn=h3|* CNAME www":    "protocols other than",
		"svc HTTPS 1 www.example.net." + hint:               "address hints",
		"www HTTPS 1 . alpn=h2 port=443":                    "",
		"www HTTPS 0 .":                                     "",
		"www HTTPS 0 www.example.net.":                      "",
		"@ HTTPS 0 www.example.com.":                        "",
		"_dns.www SVCB 1 example.org. ipv4hint=192.0.2.1":   "",
		"_acme-challenge.www CNAME example.org.":            "",
		"svc HTTPS 1 . alpn=h3" + hint + "|svc A 192.0.2.9": "",
		"svc HTTPS 1 www.stranger.example." + hint:          "",
	} {
		lines := strings.Split(strings.ReplaceAll(records, "CNAME www", "CNAME www.example.com."), "|")
		const proxied = "www A 192.0.2.9 proxied"
		in := inputs(zoneWith(t, 1, "example.com", append(lines, proxied)...),
			zoneWith(t, 2, "example.net", proxied), zoneWith(t, 3, "stranger.example", proxied))
		in[2].Workspace = "stranger"
		_, got, err := snapshot.Build(snapshot.Input{Zones: in}, snapshot.Meta{})
		got = slices.DeleteFunc(got, func(w snapshot.Problem) bool { return w.Code == "target_proxied" }) // of the aliases on the way
		object := "record " + strings.Join(strings.Fields(records)[:2], " ")
		if err != nil || len(got) != min(len(want), 1) ||
			want != "" && (got[0].Code != "binding_proxied" || got[0].Object != object || !strings.Contains(got[0].Message, want)) {
			t.Errorf("%s: got %v, %v; want %q", records, got, err, want)
		}
	}
}
