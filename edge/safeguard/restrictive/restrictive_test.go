package restrictive

import "testing"

func TestTightens(t *testing.T) {
	const csp = "Content-Security-Policy"
	for _, c := range []struct {
		name, was, now string
		want           bool
	}{
		{csp, "", "default-src 'self'", true},
		{csp, "", "sandbox", true},
		{csp, "", "frame-ancestors 'none'", true},
		{csp, "", "frame-ancestors 'self'; upgrade-insecure-requests; object-src 'none';", false},
		{csp, "default-src 'self'", "", false},
		{csp, "default-src 'self'", "default-src 'self' cdn.example.org", false},
		{csp, "default-src 'self' cdn.example.org", "default-src 'self'", true},
		{csp, "default-src 'self'; script-src *", "default-src 'self'", true},
		{csp, "script-src 'nonce-a'", "script-src 'nonce-b'", false},
		{csp, "script-src 'unsafe-inline'", "script-src 'unsafe-inline' 'nonce-a'", true},
		{"Referrer-Policy", "", "no-referrer", true},
		{"Referrer-Policy", "", "no-referrer-when-downgrade", false},
		{"Referrer-Policy", "", "same-origin", false},
		{"X-Robots-Tag", "", "googlebot:NOINDEX, follow", true},
		{"X-Robots-Tag", "noindex", "noindex, noarchive", false},
		{"X-Robots-Tag", "", "max-image-preview: none", false},
		{"X-Frame-Options", "SAMEORIGIN", "DENY", true},
		{"X-Frame-Options", "DENY", "SAMEORIGIN", false},
		{"Cross-Origin-Opener-Policy", "", "same-origin-allow-popups", false},
		{"Cross-Origin-Embedder-Policy", "", `require-corp; report-to="a"`, true},
		{"Clear-Site-Data", "", `"*"`, true},
		{"Refresh", "5", "", false},
	} {
		if got := Find(c.name).Tightens([]string{c.was}, []string{c.now}); got != c.want {
			t.Errorf("%s from %q to %q: got %t", c.name, c.was, c.now, got)
		}
	}
}
