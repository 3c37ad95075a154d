package gateway

import (
	"net/http"
	"net/netip"
	"testing"
)

func TestTrust(t *testing.T) {
	for name, tt := range map[string]struct {
		peer   string
		header []string
		want   string
	}{
		"untrusted peer":        {"192.0.2.1:9", []string{"192.0.2.2"}, "192.0.2.1:9"},
		"no header":             {"10.0.0.1:9", nil, "10.0.0.1:9"},
		"entry from the client": {"10.0.0.1:9", []string{"10.0.0.7, 192.0.2.2"}, "192.0.2.2:0"},
		"two proxies":           {"10.0.0.1:9", []string{"192.0.2.2,", "10.0.0.2"}, "192.0.2.2:0"},
		"IPv6":                  {"[::ffff:10.0.0.1]:9", []string{"[2001:db8::1]:7"}, "[2001:db8::1]:0"},
		"malformed entry":       {"10.0.0.1:9", []string{"192.0.2.2, unknown"}, "10.0.0.1:9"},
	} {
		var got string
		record := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = r.RemoteAddr })
		r := &http.Request{RemoteAddr: tt.peer, Header: http.Header{"X-Forwarded-For": tt.header, "Forwarded": {"for=192.0.2.9"}}}
		Trust([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}, record).ServeHTTP(nil, r)
		if got != tt.want {
			t.Errorf("%s: RemoteAddr = %s, want %s", name, got, tt.want)
		}
	}
}
