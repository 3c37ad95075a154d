package archtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/guardyn-edge/guardyn"

// layers maps each layer to the other layers that it may depend on, directly or indirectly. A
// package belongs to the layer with the longest path that contains it.
//
// Every layer may import the shared packages in "internal", but inherits their dependencies. For
// example, edge cannot use one that imports seal.
var layers = map[string][]string{
	"zone":     {},
	"snapshot": {"zone"},
	"seal":     {"snapshot", "zone"},
	"barrier":  {},
	"internal": {"barrier", "seal", "snapshot", "zone"},

	"bridge": {"barrier"},
	"edge":   {"snapshot", "zone"},
	"node":   {"barrier", "seal", "snapshot", "zone"},

	"internal/controlplane": {"barrier", "seal", "snapshot", "zone"},
	"store":                 {"internal/controlplane", "barrier", "seal", "snapshot", "zone"},

	"api/internal/httpapi": {},
	"api/client":           {"api/internal/httpapi", "snapshot", "zone"},
	"api": {
		"api/client", "api/internal/httpapi", "internal/controlplane",
		"barrier", "seal", "snapshot", "zone",
	},

	"cmd":                            product,
	"internal/testing":               product,
	"test":                           append([]string{"internal/testing"}, product...),
	"tools":                          append([]string{"internal/testing"}, product...),
	"cmd/gdn/internal/fleettest/rig": append([]string{"cmd", "internal/testing"}, product...),
	"examples":                       {},
	"examples/nginx-rollout":         {"barrier"},
}

// product lists the layers that gdn is built from.
var product = []string{
	"api", "api/client", "api/internal/httpapi", "barrier", "bridge", "edge",
	"internal/controlplane", "node", "seal", "snapshot", "store", "zone",
}

// independent lists groups of packages whose members must not depend on each other.
var independent = [][]string{
	{"edge/dns", "edge/web"},
	{"barrier/dynamo", "barrier/memory", "barrier/remote", "barrier/sim", "barrier/slotfile", "barrier/sqlstore"},
	{"bridge/host", "bridge/lease", "bridge/mqtt", "bridge/nats", "bridge/route", "bridge/webhook"},
	{"bridge/host", "bridge/run"},
	{"cmd/gdn/internal/console", "store"},
	{cli + "accesscmd", cli + "bridgecmd", cli + "publishcmd", cli + "servercmd"},
	{cli + "accesscmd", cli + "bridgecmd", cli + "fleetcmd", cli + "sitecmd", cli + "zonecmd"},
	{cli + "servercmd", cli + "sitecmd", cli + "zonecmd"},
}

const cli = "cmd/gdn/internal/cli/"

// controlPlane lists the control plane's packages. Each may depend only on earlier ones.
var controlPlane = []string{
	"model", "access", "live", "change", "dnsupdate", "edit", "fleet", "refused",
	"rollout", "build", "history", "turn", "publish", "autopublish", "filesync", "liveedit", "status", "undo", "timeline", "regression", "alert", "delegation", "authority",
}

// never lists dependencies that the packages in a directory must not have, even indirectly.
var never = map[string][]string{
	"api/client": {
		"github.com/tetratelabs/wazero",
		"github.com/prometheus/client_golang/prometheus",
		"github.com/danielgtaylor/huma/v2",
	},
	"zone":                  {"database/sql", "net/http"},
	"snapshot":              {"database/sql", "net/http"},
	"internal/controlplane": {"database/sql"},
	"node":                  {"database/sql"},
	"edge":                  {"database/sql"},
	"api":                   {"database/sql"},
}

// only maps a library to the directories that may import it. Test support may import any library.
var only = map[string][]string{
	"github.com/spf13/cobra":   {"cmd/gdn/internal/cli"},
	"github.com/coder":         {"cmd/gdn/internal/host/devfleet", "examples", "bridge/mqtt", "tools/peerbench"},
	"github.com/jackc/pgx":     {"store", "barrier/sqlstore", "internal/sys/sqlconn"},
	"github.com/aws":           {"barrier/dynamo", "bridge/source/dynamosource", "internal/sys/dynamoconn"},
	"modernc.org/sqlite":       {"store", "barrier/sqlstore", "internal/sys/sqlconn"},
	"github.com/pressly/goose": {"internal/sys/sqlconn"},
	"github.com/danielgtaylor": {"api"},
	"go.opentelemetry.io":      {"internal/sys/telemetry"},
	"cel.dev/cel-go":           {"internal/syntax/expr", "edge/rules", "bridge/expression"},
	"github.com/tetratelabs":   {"snapshot", "zone", "edge/function"},
	"github.com/klauspost":     {"seal", "edge/internal/compress"},
	"github.com/andybalholm":   {"edge/internal/compress"},
	"github.com/eclipse":       {"bridge/mqtt", "tools/peerbench"},
	"github.com/nats-io":       {"bridge/nats"},
	"github.com/gaissmai/bart": {"edge"},
	"github.com/maypok86":      {"edge/cache"},
	"github.com/quic-go":       {"edge/web", "tools/peerbench"},
	"github.com/pires":         {"edge/internal/proxyheader"},
	"github.com/tg123":         {"edge/internal/password"},
	"github.com/dunglas":       {"edge/cache", "edge/internal/h2server"},
	"go.yaml.in/yaml":          {"cmd/gdn/internal/cli", "internal/config/zoneimport", "internal/text/strictyaml"},
	"github.com/rogpeppe":      {},
	"github.com/cockroachdb":   {"barrier/barriertest"},
	"pgregory.net/rapid":       {},
	"github.com/google/go-cmp": {},
}

type goPackage struct {
	ImportPath string
	Imports    []string
	Deps       []string
	Standard   bool
}

func list(t *testing.T) []goPackage {
	t.Helper()
	cmd := exec.Command("go", "list", "-deps", "-json=ImportPath,Imports,Deps,Standard", module+"/...")
	cmd.Dir = top(t)
	out, err := cmd.Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			t.Fatalf("go list: %s", exit.Stderr)
		}
		t.Fatal(err)
	}
	var all []goPackage
	decoder := json.NewDecoder(strings.NewReader(string(out)))
	for {
		var p goPackage
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

// own returns a package's path inside the module.
func own(importPath string) (string, bool) {
	rel, ok := strings.CutPrefix(importPath, module+"/")
	return rel, ok
}

// within reports whether the package rel is dir or is below it.
func within(rel, dir string) bool {
	return rel == dir || strings.HasPrefix(rel, dir+"/")
}

// layerOf returns the layer of a package, or "" if it has none.
func layerOf(rel string) string {
	for dir := rel; dir != "."; dir = path.Dir(dir) {
		if _, ok := layers[dir]; ok {
			return dir
		}
	}
	return ""
}

// violations returns one line for each dependency that a rule forbids.
func violations(all []goPackage) []string {
	var bad []string
	for _, p := range all {
		from, ok := own(p.ImportPath)
		if !ok {
			continue
		}
		if layerOf(from) == "" {
			bad = append(bad, from+" belongs to no layer: move it, or add a layer")
			continue
		}
		for _, dep := range p.Deps {
			if !mayDependOn(from, dep) {
				bad = append(bad, fmt.Sprintf("%s must not depend on %s", from, dep))
			}
		}
		for _, imported := range p.Imports {
			if !mayImportLibrary(from, imported) {
				bad = append(bad, fmt.Sprintf("%s must not import %s", from, imported))
			}
		}
	}
	return bad
}

func mayDependOn(from, importPath string) bool {
	to, ours := own(importPath)
	if !ours {
		for dir, forbidden := range never {
			if within(from, dir) && slices.Contains(forbidden, importPath) {
				return false
			}
		}
		return true
	}
	for _, group := range independent {
		i := slices.IndexFunc(group, func(dir string) bool { return within(from, dir) })
		j := slices.IndexFunc(group, func(dir string) bool { return within(to, dir) })
		if i >= 0 && j >= 0 && i != j {
			return false
		}
	}
	position := func(rel string) int {
		return slices.Index(controlPlane, strings.TrimPrefix(rel, "internal/controlplane/"))
	}
	if i := position(from); i >= 0 && position(to) > i {
		return false
	}
	source, target := layerOf(from), layerOf(to)
	if target == "internal/testing" && isTestSupport(from) {
		return true
	}
	return target == source || target == "internal" || slices.Contains(layers[source], target)
}

func mayImportLibrary(from, importPath string) bool {
	if isTestSupport(from) {
		return true
	}
	for library, dirs := range only {
		if strings.HasPrefix(importPath, library) {
			return slices.ContainsFunc(dirs, func(dir string) bool { return within(from, dir) })
		}
	}
	return true
}

// isTestSupport reports whether a package exists only for tests.
func isTestSupport(rel string) bool {
	return within(rel, "internal/testing") || rel == "store/storetest" || path.Base(rel) == "rig"
}

func TestImportsPointOneWay(t *testing.T) {
	for _, v := range violations(list(t)) {
		t.Error(v)
	}
}

func TestViolationsAreSeen(t *testing.T) {
	p := func(rel string, imports ...string) goPackage {
		return goPackage{ImportPath: module + "/" + rel, Imports: imports, Deps: imports}
	}
	tests := []struct {
		name string
		pkg  goPackage
		want bool
	}{
		{"zone imports a library", p("zone", "github.com/miekg/dns"), false},
		{"zone imports snapshot", p("zone", module+"/snapshot"), true},
		{"an adapter imports another", p("api", module+"/store"), true},
		{"edge/dns imports web", p("edge/dns", module+"/edge/web"), true},
		{"edge/dns imports the view", p("edge/dns", module+"/edge"), false},
		{"edge reaches seal", p("edge", module+"/seal"), true},
		{"the control plane opens a database", p("internal/controlplane/edit", "database/sql"), true},
		{"yaml in the control plane", p("internal/controlplane/edit", "go.yaml.in/yaml/v3"), true},
		{"store's suite", p("store/storetest", module+"/internal/controlplane"), false},
		{"a new shared package", p("internal/config/new", module+"/zone", module+"/internal/durable"), false},
		{"a shared package imports an adapter", p("internal/config/new", module+"/store"), true},
		{"a shared package imports the control plane", p("internal/config/new", module+"/internal/controlplane/model"), true},
		{"the barrier reaches zone", p("barrier/slotfile", module+"/internal/durable", module+"/zone"), true},
		{"the control plane imports its store", p("internal/controlplane/edit", module+"/store"), true},
		{"the control plane imports backwards", p("internal/controlplane/edit", module+"/internal/controlplane/fleet"), true},
		{"server commands import publishing ones", p(cli+"servercmd", module+"/"+cli+"publishcmd"), true},
		{"site commands import server ones", p(cli+"sitecmd", module+"/"+cli+"servercmd"), true},
		{"zone commands import site ones", p(cli+"zonecmd", module+"/"+cli+"sitecmd"), true},
		{"fleet commands import server ones", p(cli+"fleetcmd", module+"/"+cli+"servercmd"), false},
		{"gdn imports test support", p("cmd/gdn", module+"/internal/testing/testpg"), true},
		{"a package outside every layer", p("util"), true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := len(violations([]goPackage{tt.pkg})) > 0; got != tt.want {
				t.Errorf("violations = %q, want some: %v", violations([]goPackage{tt.pkg}), tt.want)
			}
		})
	}
}
