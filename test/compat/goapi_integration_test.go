//go:build integration

package compat

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const (
	module         = "github.com/guardyn-edge/guardyn"
	apidiffVersion = "v0.0.0-20261211212107-2c960c75c82f"
)

func TestIntegrationGoAPI(t *testing.T) {
	t.Parallel()
	bin, err := lastRelease.cached("apidiff-"+apidiffVersion, func(path string) error {
		cmd := exec.Command("go", "install", "golang.org/x/exp/cmd/apidiff@"+apidiffVersion)
		cmd.Env = append(os.Environ(), "GOBIN="+path)
		_, err := output(cmd)
		return err
	})
	check(t, err)
	apidiff := filepath.Join(bin, "apidiff")
	export := func(source, path string) error {
		_, err := tool(source, apidiff, "-m", "-w", path, module)
		return err
	}
	currentAPI := filepath.Join(t.TempDir(), "api")
	check(t, export(moduleRoot, currentAPI))
	have := typeMembers(t, moduleRoot)
	for _, r := range releases {
		source, err := r.source()
		check(t, err)
		api, err := r.cached("api-"+apidiffVersion, func(path string) error { return export(source, path) })
		check(t, err)
		// apidiff exits with 0 even if it finds incompatible changes.
		report, err := tool(moduleRoot, apidiff, "-m", "-incompatible", api, currentAPI)
		check(t, err)
		for line := range strings.Lines(strings.TrimSpace(report)) {
			if !onlyMoved(line) {
				t.Errorf("incompatible change to the Go API of %s: %s", r, line)
			}
		}
		for member := range typeMembers(t, source) {
			if !have[member] {
				t.Errorf("removed or changed since %s: %s", r, member)
			}
		}
	}
}

var (
	changedType = regexp.MustCompile(`: changed from (.*) to (.*)`)
	// movedTypePackage matches the old and new packages of the types that moved behind aliases.
	movedTypePackage = regexp.MustCompile(regexp.QuoteMeta(module) +
		`/(api|api/client|snapshot|snapshot/plan|seal|node|control|internal(/\w+)+)\.`)
)

// onlyMoved reports whether a line of apidiff's output describes a type that kept its name but
// moved to another package. apidiff reports that even if an alias remains.
func onlyMoved(line string) bool {
	m := changedType.FindStringSubmatch(movedTypePackage.ReplaceAllString(line, ""))
	return m != nil && (m[1] == m[2] || strings.Replace(m[1], "[T any]", "[T]", 1) == m[2])
}

// typeText prints a type without parameter names, and without the package of moved types.
func typeText(typ types.Type) string {
	switch t := types.Unalias(typ).(type) {
	case *types.Pointer:
		return "*" + typeText(t.Elem())
	case *types.Map:
		return "map[" + typeText(t.Key()) + "]" + typeText(t.Elem())
	case *types.Signature:
		return fmt.Sprintf("func(%s) (%s) variadic=%t", typeText(t.Params()), typeText(t.Results()), t.Variadic())
	case *types.Tuple:
		var parts []string
		for v := range t.Variables() {
			parts = append(parts, typeText(v.Type()))
		}
		return strings.Join(parts, ", ")
	default:
		return movedTypePackage.ReplaceAllString(t.String(), "")
	}
}

// publicPackages returns the packages that other modules can import.
func publicPackages(t *testing.T, root string) (all []*types.Package) {
	list, err := tool(root, "go", "list", "-export", "-f",
		`{{if ne .Name "main"}}{{.ImportPath}} {{.Export}}{{end}}`, "./...")
	check(t, err)
	for line := range strings.Lines(list) {
		path, export, _ := strings.Cut(strings.TrimSpace(line), " ")
		if export == "" || strings.Contains(path, "/internal/") {
			continue
		}
		open := func(string) (io.ReadCloser, error) { return os.Open(export) }
		pkg, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(path)
		check(t, err)
		all = append(all, pkg)
	}
	return all
}

// typeMembers lists the fields, methods and comparability of the exported types. It follows
// aliases, because apidiff compares a type that moved to another package only by name.
func typeMembers(t *testing.T, root string) map[string]bool {
	members := map[string]bool{}
	for _, pkg := range publicPackages(t, root) {
		for _, name := range pkg.Scope().Names() {
			if o, ok := pkg.Scope().Lookup(name).(*types.TypeName); ok && o.Exported() {
				for _, member := range membersOf(types.Unalias(o.Type())) {
					members[pkg.Path()+"."+name+" "+member] = true
				}
			}
		}
	}
	return members
}

func membersOf(typ types.Type) (members []string) {
	if types.Comparable(typ) {
		members = append(members, "is comparable")
	}
	for m := range types.NewMethodSet(types.NewPointer(typ)).Methods() {
		if m.Obj().Exported() {
			members = append(members, "method "+m.Obj().Name()+" "+typeText(m.Type()))
		}
	}
	switch u := typ.Underlying().(type) {
	case *types.Struct:
		for f := range u.Fields() {
			if f.Exported() {
				members = append(members, "field "+f.Name()+" "+typeText(f.Type()))
			}
		}
	case *types.Basic:
		members = append(members, "is "+u.Name())
	case *types.Interface:
		methods := "interface"
		for m := range u.Methods() {
			if m.Exported() {
				methods += " " + m.Name()
			}
		}
		members = append(members, methods)
	}
	return members
}
