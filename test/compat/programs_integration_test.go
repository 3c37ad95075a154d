//go:build integration

package compat

import (
	"path/filepath"
	"testing"
)

// A program uses the Go API as a release offered it. Its source is in testdata/programs, and must
// not be edited to follow a change of the API.
type program struct {
	name string
	// prepare starts what the program needs, and returns g with its variables. It may be nil.
	prepare func(g gdn) gdn
	output  string
}

var programs = []program{
	{
		name:   "barrier",
		output: "a member serves hello\na member serves hello\na member serves hello\n",
	},
	{
		name: "client", prepare: withControlPlane,
		output: "unpublished: true\napplied: true 1\nunpublished: true\napplied: true 2\nlive: 1\n" +
			"missing zone: 404 not_found\n",
	},
	{
		name: "node", prepare: withPublishedZone,
		output: "started from state: false\nserving example.org in version 1\n" +
			"serving example.org in version 1\nstarted from state: true\n",
	},
}

func withControlPlane(g gdn) gdn {
	g = g.at(freeAddr(g.t))
	g = g.with(g.bootstrap(sqliteURL)...)
	g.serve(sqliteURL)
	return g
}

func withPublishedZone(g gdn) gdn {
	g = withControlPlane(g)
	g.run("zone add example.org")
	g.run("apply --accept-disruption")
	added := decode[object](g.t, g.run("node add --json program"))
	return g.with("GUARDYN_NODE_TOKEN=" + added["token"].(string))
}

// buildProgram builds the main.go in dir with the packages of the module at root.
func buildProgram(t testing.TB, root, dir string) (binary string) {
	// A file name, unlike a package path, can be outside the module that provides its imports.
	source, err := filepath.Abs(filepath.Join(dir, "main.go"))
	check(t, err)
	binary = filepath.Join(t.TempDir(), filepath.Base(dir))
	_, err = tool(root, "go", "build", "-buildvcs=false", "-ldflags=-s", "-o", binary, source)
	check(t, err)
	return binary
}

func TestIntegrationReleasedPrograms(t *testing.T) {
	t.Parallel()
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			binary := buildProgram(t, moduleRoot, filepath.Join("testdata", "programs", p.name))
			g := newGDN(t, current(t))
			if p.prepare != nil {
				g = p.prepare(g)
			}
			if got := g.using(binary).run(""); got != p.output {
				t.Errorf("got:\n%swant:\n%s", got, p.output)
			}
		})
	}
}

// The examples in the last release's Go documentation must build, and print what they promise.
func TestIntegrationReleasedProgramsOfTheDocumentation(t *testing.T) {
	t.Parallel()
	source, err := lastRelease.source()
	check(t, err)
	for _, pkg := range []string{"api/client", "barrier", "barrier/remote", "node"} {
		_, err := tool(moduleRoot, "go", "test", "-vet=off", "-count=1", filepath.Join(source, pkg, "example_test.go"))
		check(t, err)
	}
	example := filepath.Join(source, "examples/nginx-rollout")
	_, err = tool(moduleRoot, "go", "vet", filepath.Join(example, "main.go"), filepath.Join(example, "nginx.go"))
	check(t, err)
}
