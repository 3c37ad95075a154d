package gitops

import (
	"fmt"
	"strings"
	"testing"
)

func TestIgnoredCertificatesInFiles(t *testing.T) {
	var many []string
	for i := range maxIgnoredCertificates + 1 {
		many = append(many, fmt.Sprint("h", i))
	}
	for text, want := range map[string]string{
		"ignore_certificates: [WWW, '@', '*.example.com']":                                       "",
		"sites: {www: {origins: 'http://192.0.2.1', tls: uploaded}}\nignore_certificates: [www]": "",
		"ignore_certificates: [www.example.org]":                                                 "outside the zone",
		"ignore_certificates: [" + strings.Join(many, ", ") + "]":                                "too many hosts",
		"zone: example.org": "put a line with ---",
	} {
		var r Reader
		r.AddYAML("zone.yaml", []byte("zone: example.com\n"+text+"\n"))
		if got := fmt.Sprint(r.problems); !strings.Contains(got, want) || (want == "") != (len(r.problems) == 0) {
			t.Fatalf("%.80s: got %s, want %q", text, got, want)
		}
		if want == "" && !r.zones[0].IgnoreCertificates["www.example.com"] {
			t.Errorf("%s: got %v", text, r.zones[0].IgnoreCertificates)
		}
	}
}
