package sites

import (
	"cmp"
	"net/http"
	"testing"
)

func TestRestore(t *testing.T) {
	s := Forwarded{Prefix: "/api", Host: "www.example.com", Path: "/api/x", Origin: []string{"app:80", ""}}
	for name, cases := range map[string]map[string]string{
		"Location": {
			"/": "/api/", "/login?next=/a#b": "/api/login?next=/a#b", "/api/login": "/api/login", "/api?a": "/api?a", "/apis": "/api/apis",
			"https://WWW.example.com:8443/a": "https://WWW.example.com:8443/api/a", "//www.example.com?a": "//www.example.com/api/?a",
			"http://app/a": "/api/a", "http://app:81/a": "http://app:81/a", "https://example.org/a": "https://example.org/a",
			"login": "login", "?page=2": "?page=2", "mailto:a@example.com": "mailto:a@example.com", "http://[": "http://[",
		},
		"Set-Cookie": {
			"a=1; Path=/": "a=1; Path=/api", "a=1;path = /x/ ; Secure": "a=1;path =/api/x/; Secure", "a=1; Path=/api/x": "a=1; Path=/api/x",
			"path=/x": "path=/x", "a=1; Path=": "a=1; Path=", "__Host-a=1; Path=/; Secure": "__Host-a=1; Path=/; Secure",
		},
	} {
		for value, want := range cases {
			h := http.Header{name: {value}}
			if s.Restore(h); h.Get(name) != want {
				t.Errorf("%s: %s became %s, want %s", name, value, h.Get(name), want)
			}
		}
	}
	s.Path = "/api"
	if got := s.location("login"); got != "/api/login" {
		t.Errorf("a relative location at the prefix itself became %s", got)
	}
}

func TestRewriteRedirects(t *testing.T) {
	s := Forwarded{Host: "www.example.com", Authority: "www.example.com", Path: "/x", Origin: []string{"app:3000", ""}, Redirects: true, Secure: true}
	const same = ""
	for name, cases := range map[string]map[string]string{
		"Location": {
			"http://app:3000/a?b": "/a?b", "http://app:3000": "/", "http://127.0.0.1:3000/a": "/a", "https://www.example.com:3000/a": "/a",
			"http://www.example.com/a": "/a", "http://app:3000//example.org": "/.//example.org", `http://app:3000/\example.org`: `/./\example.org`,
			"https://www.example.com/a": same, "http://127.0.0.1:5000/callback": same, "http://example.org:3000/": same, "/a": same, "a": same,
		},
		"Refresh":    {"5; URL=http://app:3000/a": "5; URL=/a", "0;url='http://app:3000/a'": "0;url='/a'", "5": same, "1; url=https://example.org": same},
		"Set-Cookie": {"a=1; Path=/": same},
	} {
		for value, want := range cases {
			h := http.Header{name: {value}}
			if s.Restore(h); h.Get(name) != cmp.Or(want, value) {
				t.Errorf("%s: %s became %s", name, value, h.Get(name))
			}
		}
	}
}
