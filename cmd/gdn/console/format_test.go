package console_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/console"
)

func TestCapitalize(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "tls host www": "TLS host www", "soak time": "Soak time", "dns.example is taken": "dns.example is taken",
		"tls_ciphers: unknown": "tls_ciphers: unknown", "http://a is down": "http://a is down",
	} {
		if got := console.Capitalize(text); got != want {
			t.Errorf("Capitalize(%q) = %q, want %q", text, got, want)
		}
	}
}
