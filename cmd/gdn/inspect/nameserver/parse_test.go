package nameserver

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseAddress(t *testing.T) {
	for in, want := range map[string]string{
		"NS1.example.net.": "ns1.example.net:53", "@localhost:5353": "localhost:5353", "192.0.2.1": "192.0.2.1:53",
		"2001:db8::53": "[2001:db8::53]:53", "[::1]": "[::1]:53", "[::1]:5353": "[::1]:5353", "fe80::1%eth0": "[fe80::1%eth0]:53",
		"": "", ":53": "", "a.test:": "", "a.test:0": "", "a.test:65536": "", "dns://a.test": "", "192.0.2": "", "[::1": "", "a b": "",
	} {
		if got, err := ParseAddress(in); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v; want %q", in, got, err, want)
		}
	}
}

func TestParseKey(t *testing.T) {
	const secret = "//8+//8=" // looks like a comment
	for _, form := range []string{
		"hmac-sha256:xfr.test:%s\n", "xfr.test.:%s", " 'HMAC-SHA256: XFR.test: %s' # copied\n", "# for transfers\nxfr.test:%s",
		"key \"xfr.test\" {\n\talgorithm hmac-sha256;\n\tsecret \"%s\";\n};\n",
		"/* key old { } */ key xfr.test{secret %s;algorithm \"hmac-sha256\";}; // secret x\nserver ::1 { keys { xfr.test; }; };",
		"key “xfr.test” { algorithm\u00a0hmac-sha256; secret “%s”; };",
		"# hmac-sha256:xfr.test:AAAA\nkey:\n  - id: xfr.test\n    algorithm: hmac-sha256\n    secret: %s\n",
		"acl:\n  - id: a\n    key: xfr.test\nkey:\n- id: xfr.test\n  algorithm: hmac-sha256\n\n  secret: %s\nzone:\n  - domain: a\n",
		"key:\n\tname: xfr.test\n\talgorithm: sha256\n\tsecret: \"%s\"\nzone:\n\tname: a.test\n",
		"key:\nname: xfr.test\nalgorithm: sha256\nsecret: %s\n",
		"key:\n\tname: \"xfr.test\"\n\talgorithm: sha256\n\tsecret: \"%s\"\n",
	} {
		k, err := ParseKey(fmt.Sprintf(form, secret))
		if err != nil || k.name != "xfr.test." || k.algorithm != "hmac-sha256." || string(k.secret) != "\xff\xff\x3e\xff\xff" {
			t.Errorf("%q: got %v, %v", form, k, err)
		}
	}
	for text, want := range map[string]string{
		"": "expected one key", "c2VjcmV0": "expected one key", "a:c2VjcmV0\nb:c2VjcmV0": "more than one",
		"hmac-sha256:c2VjcmV0": "name is missing", "c2VjcmV0:a:hmac-sha256": "algorithm must be", "a:c2VjcmV0!": "not base64",
		"key a { algorithm hmac-sha256; };": "secret is missing", "key a { secret c2VjcmV0; };": "algorithm must be",
		"key a { secret c2VjcmV0; }; key b { };":              "more than one",
		"key:\n  - id: a\nacl:\n  - id: b\nkey:\n  - id: c\n": "more than one",
	} {
		if _, err := ParseKey(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(strings.ToLower(err.Error()), "c2vj") {
			t.Errorf("%q: got %v, want %q without the secret", text, err, want)
		}
	}
}
