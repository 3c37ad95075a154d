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

// layers maps each folder to the others that it may depend on, directly or indirectly. A package
// belongs to the folder with the longest path that contains it. docs/internals/architecture.md has
// the same table.
var layers = map[string][]string{
	"internal": {},
	"barrier":  {"internal"},
	"zone":     {"internal"},
	"snapshot": {"zone", "barrier", "internal"},
	"seal":     {"snapshot", "zone", "barrier", "internal"},
	"protocol": belowProtocol,

	"api/client":   fromProtocol,
	"api":          append([]string{"api/client"}, fromProtocol...),
	"node":         fromProtocol,
	"bridge":       {"protocol", "barrier", "internal"},
	"edge":         {"protocol", "snapshot", "zone", "barrier", "internal"},
	"controlplane": append([]string{"api/client"}, fromProtocol...),

	"cmd":                    product,
	"test":                   append([]string{"cmd"}, product...),
	"tools":                  append([]string{"cmd", "test"}, product...),
	"examples":               {"internal"},
	"examples/nginx-rollout": {"barrier", "internal"},
}

var (
	belowProtocol = []string{"seal", "snapshot", "zone", "barrier", "internal"}
	fromProtocol  = append([]string{"protocol"}, belowProtocol...)
	// product lists the folders that gdn is built from.
	product = append([]string{"api", "api/client", "node", "bridge", "edge", "controlplane"}, fromProtocol...)
)

// internalFolders lists the folders of internal. Each may depend only on later ones.
var internalFolders = []string{"syntax", "text", "sys"}

// independent lists groups of packages whose members must not depend on each other.
var independent = [][]string{
	{"edge/dns", "edge/web"},
	{"barrier/dynamo", "barrier/memory", "barrier/remote", "barrier/sim", "barrier/slotfile", "barrier/sqlstore"},
	{"bridge/host", "bridge/lease", "bridge/mqtt", "bridge/nats", "bridge/route", "bridge/webhook"},
	{"bridge/host", "bridge/run"},
	{"cmd/gdn/console", "controlplane/store"},
	{"controlplane/api", "controlplane/store"},
	{"cmd/gdn/host/edgehost", "controlplane"},
	{cli + "accesscmd", cli + "bridgecmd", cli + "publishcmd", cli + "servercmd"},
	{cli + "accesscmd", cli + "bridgecmd", cli + "fleetcmd", cli + "sitecmd", cli + "zonecmd"},
	{cli + "servercmd", cli + "sitecmd", cli + "zonecmd"},
}

const cli = "cmd/gdn/cli/"

// controlPlane lists the control plane's packages. Each may depend only on earlier ones.
var controlPlane = []string{
	"model", "access", "live", "change", "dnsupdate", "edit", "fleet", "refused",
	"rollout", "result", "build", "history", "publish", "autopublish", "filesync", "liveedit", "status", "originuse", "undo", "timeline", "regression", "alert", "delegation", "authority",
	"api", "store",
}

// never lists dependencies that the packages in a directory must not have, even indirectly.
var never = map[string][]string{
	"api/client": {
		"github.com/tetratelabs/wazero",
		"github.com/prometheus/client_golang/prometheus",
		"github.com/danielgtaylor/huma/v2",
	},
	"zone":         {"database/sql"},
	"snapshot":     {"database/sql"},
	"controlplane": {"database/sql"},
	"node":         {"database/sql"},
	"edge":         {"database/sql"},
	"api":          {"database/sql"},
}

// exceptions lists the directories to which a rule of never does not apply.
var exceptions = map[string]string{"controlplane/store": "database/sql"}

// only maps a library to the directories that may import it. Test support may import any library.
var only = map[string][]string{
	"github.com/spf13/cobra":   {"cmd/gdn/cli"},
	"github.com/coder":         {"cmd/gdn/host/devfleet", "examples", "bridge/mqtt", "tools/peerbench"},
	"github.com/jackc/pgx":     {"controlplane/store", "barrier/sqlstore", "internal/sys/sqlconn"},
	"github.com/aws":           {"barrier/dynamo", "bridge/source/dynamosource", "internal/sys/dynamoconn"},
	"modernc.org/sqlite":       {"controlplane/store", "barrier/sqlstore", "internal/sys/sqlconn"},
	"github.com/pressly/goose": {"internal/sys/sqlconn"},
	"github.com/danielgtaylor": {"controlplane/api"},
	"go.opentelemetry.io":      {"internal/sys/telemetry"},
	"cel.dev/cel-go":           {"internal/syntax/expr", "edge/rules", "bridge/expression"},
	"github.com/tetratelabs":   {"snapshot", "zone", "edge/function"},
	"github.com/klauspost":     {"seal", "edge/http/compress", "controlplane/api", "cmd/gdn/cli/fleetcmd"},
	"github.com/andybalholm":   {"edge/http/compress"},
	"github.com/eclipse":       {"bridge/mqtt", "tools/peerbench"},
	"github.com/nats-io":       {"bridge/nats"},
	"github.com/gaissmai/bart": {"edge"},
	"github.com/maypok86":      {"edge/cache"},
	"github.com/quic-go":       {"edge/web", "tools/peerbench"},
	"github.com/pires":         {"edge/http/proxyheader"},
	"github.com/tg123":         {"edge/password"},
	"github.com/dunglas":       {"edge/cache", "edge/http/h2server"},
	"go.yaml.in/yaml":          {"cmd/gdn/cli", "zone/zoneimport", "internal/text/strictyaml"},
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
		if layerOf(from) == "" || within(from, "internal") && internalRank(from) < 0 {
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
		for dir, allowed := range exceptions {
			if within(from, dir) && importPath == allowed {
				return true
			}
		}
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
		return slices.Index(controlPlane, strings.TrimPrefix(rel, "controlplane/"))
	}
	if i := position(from); i >= 0 && position(to) > i {
		return false
	}
	if internalRank(to) >= 0 && internalRank(to) < internalRank(from) {
		return false
	}
	source, target := layerOf(from), layerOf(to)
	if within(to, "test/support") && isTestSupport(from) {
		return true
	}
	return target == source || slices.Contains(layers[source], target)
}

// internalRank returns the index of a package's folder in internalFolders, or -1.
func internalRank(rel string) int {
	return slices.IndexFunc(internalFolders, func(dir string) bool { return within(rel, "internal/"+dir) })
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
	return within(rel, "test/support") || rel == "controlplane/store/storetest" || path.Base(rel) == "rig"
}

func TestImportsPointOneWay(t *testing.T) {
	for _, v := range violations(list(t)) {
		t.Error(v)
	}
}

// Package snapshot reaches net/http only through zone/lint, which names HTTP's constants and uses the
// list of public suffixes.
func TestConfigurationNeedsNoHTTP(t *testing.T) {
	for _, p := range list(t) {
		rel, _ := own(p.ImportPath)
		inZone := rel == "zone" && slices.Contains(p.Deps, "net/http")
		inSnapshot := within(rel, "snapshot") && slices.Contains(p.Imports, "net/http")
		if inZone || inSnapshot {
			t.Errorf("%s must not use net/http", rel)
		}
	}
}

// Each row has what the folder must not import, although Go would allow it.
func TestTableOfFoldersIsEnforced(t *testing.T) {
	const hosts = "cmd controlplane edge bridge node api api/client "
	for from, forbidden := range map[string]string{
		"cmd":          "test tools",
		"controlplane": "cmd edge bridge node api",
		"edge":         "cmd controlplane bridge node api api/client seal",
		"bridge":       "cmd controlplane edge node api api/client seal snapshot zone",
		"node":         "cmd controlplane edge bridge api api/client",
		"api":          "cmd controlplane edge bridge node",
		"api/client":   "cmd controlplane edge bridge node api",
		"protocol":     hosts,
		"seal":         hosts + "protocol",
		"snapshot":     hosts + "protocol seal",
		"zone":         hosts + "protocol seal snapshot barrier",
		"barrier":      hosts + "protocol seal snapshot zone",
		"internal":     hosts + "protocol seal snapshot zone barrier",
	} {
		for to := range strings.FieldsSeq(forbidden + " test/support") {
			planted := goPackage{ImportPath: module + "/" + from + "/new", Deps: []string{module + "/" + to + "/other"}}
			if len(violations([]goPackage{planted})) != 1 {
				t.Errorf("%s may import %s", from, to)
			}
		}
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
		{"an adapter imports another", p("controlplane/api", module+"/controlplane/store"), true},
		{"edge/dns imports web", p("edge/dns", module+"/edge/web"), true},
		{"edge/dns imports the view", p("edge/dns", module+"/edge"), false},
		{"a service opens a database", p("controlplane/edit", "database/sql"), true},
		{"the store opens a database", p("controlplane/store", "database/sql"), false},
		{"yaml in the control plane", p("controlplane", "go.yaml.in/yaml/v3"), true},
		{"store's suite", p("controlplane/store/storetest", module+"/test/support/testpg"), false},
		{"a new operation on zones", p("zone/new", module+"/zone", module+"/internal/sys/durable"), false},
		{"a service imports the store", p("controlplane/edit", module+"/controlplane/store"), true},
		{"the control plane imports backwards", p("controlplane/edit", module+"/controlplane/fleet"), true},
		{"a node imports the control plane", p("cmd/gdn/host/edgehost", module+"/controlplane/model"), true},
		{"server commands import publishing ones", p(cli+"servercmd", module+"/"+cli+"publishcmd"), true},
		{"site commands import server ones", p(cli+"sitecmd", module+"/"+cli+"servercmd"), true},
		{"zone commands import site ones", p(cli+"zonecmd", module+"/"+cli+"sitecmd"), true},
		{"fleet commands import server ones", p(cli+"fleetcmd", module+"/"+cli+"servercmd"), false},
		{"text imports syntax", p("internal/text/new", module+"/internal/syntax/expr"), true},
		{"a package outside the folders of internal", p("internal/new"), true},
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
