package exposure

import (
	"slices"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

func TestOpenedPathsFollowOtherNames(t *testing.T) {
	type prefixes = map[string]zone.PathOptions
	ann := zone.PathOptions{Auth: &zone.Auth{Users: map[string]string{"ann": "hash"}}}
	public := zone.PathOptions{Public: true}
	origin := func(p prefixes) zone.LoadBalancer { return zone.LoadBalancer{Paths: p} }
	php := func(p prefixes) zone.LoadBalancer { return zone.LoadBalancer{Paths: p, PHP: &zone.PHP{Root: "/srv"}} }
	files := func(f zone.Files, p prefixes) zone.LoadBalancer { return zone.LoadBalancer{Paths: p, Files: &f} }
	refusing := func(paths ...string) zone.LoadBalancer {
		site := zone.LoadBalancer{Responses: map[string]zone.FixedResponse{}}
		for _, path := range paths {
			site.Responses[path] = zone.FixedResponse{Status: 403}
		}
		return site
	}
	app := prefixes{"/app": ann}
	asset := prefixes{"/app": ann, "/app.js": public}
	long := prefixes{"/app": ann, "/index.php/app": public}
	for name, c := range map[string]struct {
		was, now zone.LoadBalancer
		want     []string
	}{
		"an asset is exempted":       {origin(app), origin(asset), []string{"/app.js"}},
		"a file was never covered":   {files(zone.Files{}, app), files(zone.Files{}, asset), nil},
		"a long name is exempted":    {origin(app), origin(long), []string{"/index.php/app"}},
		"PHP ignores that":           {php(app), php(long), nil},
		"an origin replaces PHP":     {php(long), origin(long), []string{"/index.php/app"}},
		"a second password goes":     {origin(prefixes{"/app": ann, "/app.json": ann}), origin(app), nil},
		"a second refusal goes":      {refusing("/a", "/a/"), refusing("/a"), nil},
		"the shorter refusal goes":   {refusing("/a", "/a/"), refusing("/a/"), []string{"/a"}},
		"a page remains as a format": {files(zone.Files{CleanURLs: true}, app), files(zone.Files{Fallback: zone.FallbackOrigin}, app), nil},
	} {
		if got := OpenedPaths(c.was, c.now); !slices.Equal(got, c.want) {
			t.Errorf("%s: opens %q, want %q", name, got, c.want)
		}
	}
}
