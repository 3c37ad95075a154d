package snapshot_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone"
)

type (
	siteOptions = zone.LoadBalancer
	sitePaths   = map[string]zone.PathOptions
)

func passwords(users ...string) *zone.Auth {
	a := &zone.Auth{Users: map[string]string{}}
	for _, user := range users {
		name, version, _ := strings.Cut(user, "#")
		a.Users[name] = ("$2y$05$secret" + version + strings.Repeat("x", 47))[:60]
	}
	return a
}

// siteWith returns a zone whose site www has the options in b. The name "old" has a proxied record too.
func siteWith(t *testing.T, b siteOptions) *zone.Zone {
	b.Pools = []string{"main"}
	return &zone.Zone{
		ID: "01890a5d-ac96-774b-bcce-b30209900001", Name: zone.MustName("example.com"),
		Records:       []zone.Record{record(t, "example.com", "www", "A", "192.0.2.1", 0, true), record(t, "example.com", "old", "A", "192.0.2.1", 0, true)},
		Pools:         zone.ObjectsOf(map[string]zone.Pool{"main": {Origins: []zone.Origin{{Name: "a", Address: "192.0.2.1:80"}}}}),
		LoadBalancers: zone.ObjectsOf(map[zone.Name]zone.LoadBalancer{zone.MustName("www.example.com"): b}),
	}
}

func hostNames(hosts ...string) (all []zone.Name) {
	for _, host := range hosts {
		all = append(all, zone.MustName(host))
	}
	return all
}

func TestPlanOfSiteOptions(t *testing.T) {
	for want, c := range map[string][2]siteOptions{
		"  https only off → on":                      {{}, {HTTPSOnly: true}},
		"  cache off → on":                           {{NoCache: true}, {}},
		"  buffering off → on":                       {{}, {Buffer: true}},
		"  body limit 1KiB → 2KiB":                   {{BodyLimit: 1 << 10}, {BodyLimit: 2 << 10}},
		"!  body limit the workspace's quota → 1KiB": {{}, {BodyLimit: 1 << 10}},
		"  read timeout 30s → 5s":                    {{}, {Timeouts: zone.ClientTimeouts{Read: 5e9}}},
		"  read timeout 30s (default) → 30s":         {{}, {Timeouts: zone.ClientTimeouts{Read: 30e9}}},
		"  read timeout 30s → 30s (default)":         {{Timeouts: zone.ClientTimeouts{Read: 30e9}}, {}},
		"  write timeout 1m → 5s":                    {{}, {Timeouts: zone.ClientTimeouts{Write: 5e9}}},
		"  error page 502 added":                     {{}, {ErrorPages: map[string]string{"502": "x"}}},
		"  redirect from example.com added":          {{}, {RedirectFrom: hostNames("example.com")}},
		"!  redirect from old.example.com added":     {{}, {RedirectFrom: hostNames("old.example.com")}},
		"!  redirect from example.com removed":       {{RedirectFrom: hostNames("example.com")}, {}},
		`!  authentication none → password of "a"`:   {{}, {Auth: passwords("a")}},
		`  user "b" added`:                           {{Auth: passwords("a")}, {Auth: passwords("a", "b")}},
		`!  user "b" removed`:                        {{Auth: passwords("a", "b")}, {Auth: passwords("a")}},
		`!  another password for user "a"`:           {{Auth: passwords("a")}, {Auth: passwords("a#2")}},
		"!/a  authentication none → /check in pool main, copying x-user": {
			{}, {Paths: sitePaths{"/a/": {Auth: &zone.Auth{Pool: "main", Path: "/check", CopyHeaders: []string{"X-User"}}}}},
		},
		"!/a  pool none → main":                    {{}, {Paths: sitePaths{"/a": {Pool: "main"}}}},
		"!/a  strip off → on":                      {{Paths: sitePaths{"/a": {Pool: "main"}}}, {Paths: sitePaths{"/a": {Pool: "main", Strip: true}}}},
		"!/a  public off → on":                     {{}, {Paths: sitePaths{"/a": {Public: true}}}},
		"/a  buffering inherited → off":            {{}, {Paths: sitePaths{"/a": {Buffer: new(false)}}}},
		"!/a b  fixed response added (status 410)": {{}, {Responses: map[string]zone.FixedResponse{"/a b": {Status: 410}}}},
	} {
		p := snapshot.Diff(mustBuild(t, meta42, siteWith(t, c[0])), mustBuild(t, meta42, siteWith(t, c[1])))
		line, disruptive := strings.CutPrefix(want, "!")
		line = "~ www.example.com" + strings.Replace(line, "/a b", "/a%20b", 1)
		lines := p.Zones[0].Lines
		if text := p.Text(true); lines[len(lines)-1].Text != line || p.Disruptive != disruptive || strings.Count(text, " site ") != 1 || strings.Contains(text, "secret") {
			t.Errorf("want %q, got:\n%s", want, text)
		}
	}
}

func TestProblemsOfSiteOptions(t *testing.T) {
	costly := &zone.Auth{Users: map[string]string{"a": "$2y$20$" + strings.Repeat("x", 53)}}
	for want, b := range map[string]siteOptions{
		`pool "api" does not exist`:      {Paths: sitePaths{"/api": {Pool: "api"}}},
		`pool "sso" does not exist`:      {Auth: &zone.Auth{Pool: "sso", Path: "/"}},
		"path is missing":                {Auth: &zone.Auth{Pool: "main"}},
		"must be a bcrypt hash":          {Auth: &zone.Auth{Users: map[string]string{"a": "secret"}}},
		"the hash has cost 20":           {Auth: costly},
		"contain a colon":                {Auth: passwords("a:b")},
		"add a user":                     {Auth: &zone.Auth{}},
		"public and auth":                {Paths: sitePaths{"/a": {Public: true, Auth: passwords("a")}}},
		"strip requires":                 {Paths: sitePaths{"/a": {Strip: true}}},
		"does not begin with /":          {Paths: sitePaths{"admin": {Public: true}}},
		"is the whole site":              {Paths: sitePaths{"/*": {Public: true}}},
		"must be a plain path":           {Paths: sitePaths{"/*.php": {Public: true}}},
		"origins disagree":               {Paths: sitePaths{"/a%2Fb": {Public: true}}},
		"another spelling":               {Paths: sitePaths{"/a": {Public: true}, "/%61/": {Public: true}}},
		"status 304":                     {Responses: map[string]zone.FixedResponse{"/": {Status: 304}}},
		"is outside the zone":            {RedirectFrom: hostNames("example.org")},
		"is itself a site":               {RedirectFrom: hostNames("www.example.com")},
		"https_only has no effect":       {HTTPSOnly: true},
		"has no proxied record":          {RedirectFrom: hostNames("example.com")},
		"request_body ceiling of 100MiB": {Paths: sitePaths{"/a": {BodyLimit: 1 << 30}}},
	} {
		_, warnings, err := snapshot.Build(snapshot.Input{Zones: []snapshot.ZoneInput{{Workspace: "w", Zone: siteWith(t, b)}}}, meta42)
		if text := strings.ToLower(fmt.Sprint(warnings, err)); !strings.Contains(text, strings.ToLower(want)) || strings.Contains(text, "secret") {
			t.Errorf("want %q, got %s", want, text)
		}
	}
}

func TestCeilingWarningsOfManySitesAreJoined(t *testing.T) {
	z := siteWith(t, siteOptions{BodyLimit: 1 << 30})
	for _, host := range hostNames("a.example.com", "b.example.com", "c.example.com", "d.example.com") {
		z.LoadBalancers.Set(host, z.LoadBalancers.At(zone.MustName("www.example.com")))
	}
	_, warnings, err := snapshot.Build(snapshot.Input{Zones: []snapshot.ZoneInput{{Workspace: "w", Zone: z}}}, meta42)
	if text := fmt.Sprint(plan.JoinAlike(warnings)); err != nil || strings.Count(text, "request_body ceiling") != 1 {
		t.Errorf("got %s, %v", text, err)
	}
}

func TestAlwaysHTTPSWithoutTLSHosts(t *testing.T) {
	z := siteWith(t, siteOptions{})
	z.Settings.AlwaysHTTPS = true
	_, warnings, err := snapshot.Build(snapshot.Input{Zones: []snapshot.ZoneInput{{Workspace: "w", Zone: z}}}, meta42)
	if err != nil || !strings.Contains(fmt.Sprint(warnings), "always_https has no effect") {
		t.Errorf("got %v, %v", warnings, err)
	}
}
