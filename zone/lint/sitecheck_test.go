package lint

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

func TestMistakes(t *testing.T) {
	header := func(value string) zone.LoadBalancer {
		return zone.LoadBalancer{Headers: &zone.Headers{Request: map[string]string{"X-A": value}}}
	}
	response := func(path string, status int, body string) zone.LoadBalancer {
		return zone.LoadBalancer{Responses: map[string]zone.FixedResponse{path: {Status: status, Body: body}}}
	}
	user := func(hash string) zone.LoadBalancer {
		return zone.LoadBalancer{Paths: map[string]zone.PathOptions{"/a": {Auth: &zone.Auth{Users: map[string]string{"ann": hash}}}}}
	}
	prefix := func(path string) zone.LoadBalancer {
		return zone.LoadBalancer{Paths: map[string]zone.PathOptions{path: {Public: true}}}
	}
	const large = LargestBufferedBody + 1
	for _, tc := range []struct {
		site zone.LoadBalancer
		want string
	}{
		{header("$request_id"), "header X-A, $request_id is sent literally; write {request_id}"},
		{header("https://$host/a"), "$host is sent literally"},
		{header("{http.request.header.Origin}"), "is sent literally"},
		{prefix("/wp-admin,/wp-login.php"), "matched literally"},
		{prefix("/users/:id"), "matched literally"},
		{prefix("/(a%7Cb)"), "matched literally"},
		{prefix("/users/%7Bid%7D"), "matched literally"},
		{prefix("/wiki/Special:Log,_(all)/$metadata"), ""},
		{header("{request_id}"), ""},
		{header(`Bearer a$hostile$1 {"group":"default"}`), ""},
		{response("/old", 301, "/new/$1"), "use regex_replace"},
		{zone.LoadBalancer{Redirect: "https://example.net/$request_uri"}, "$request_uri is sent literally"},
		{response("/admin", 403, ""), "so /admin/x stays open"},
		{response("/.git", 404, ""), "so /.git/x stays open"},
		{response("/xmlrpc.php", 403, ""), ""},
		{response("/health", 0, "$host"), ""},
		{user("$apr1$zT6Scm0G$2lBFOu1jyeX8B0dXAp01m0"), `/a: the password hash is weak for 1 user: "ann" (MD5)`},
		{user("$5$BYEeg1n9SMePlUiN$9WXQ3AcWSJaVqgPtco2oq8QSkRowZFQXShUL8U4qR05"), ""},
		{zone.LoadBalancer{Buffer: true, BodyLimit: large}, "refuse to buffer a body over 12GiB"},
		{zone.LoadBalancer{Buffer: true, Paths: map[string]zone.PathOptions{"/a/b": {BodyLimit: large}}}, "/a/b: the body_limit"},
		{zone.LoadBalancer{Buffer: true, Paths: map[string]zone.PathOptions{"/a": {Buffer: new(false)}, "/a/b": {BodyLimit: large}}}, ""},
	} {
		var got string
		for _, m := range SiteMistakes(zone.LoadBalancer{}, tc.site) {
			got += m.Message
		}
		if !strings.Contains(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("%+v: got %q, want %q", tc.site, got, tc.want)
		}
		if again := SiteMistakes(tc.site, tc.site); len(again) > 0 {
			t.Errorf("an unchanged site has the warnings %v", again)
		}
	}
}
