//go:build integration

package compat

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const apidiffVersion = "v0.0.0-20261211212107-2c960c75c82f"

// promised matches the names that other programs may use. The types that they reach are promised too.
var promised = regexp.MustCompile(
	`^((api/client|node|barrier(/\w+)*|zone|snapshot(/plan)?|seal)\.|api\.(\(\*)?(New)?NodeClient\b)`)

func TestIntegrationGoAPI(t *testing.T) {
	t.Parallel()
	bin, err := lastRelease.cached("apidiff-"+apidiffVersion, func(path string) error {
		_, err := tool(moduleRoot, "tools/scripts/go-install.sh", path, "golang.org/x/exp/cmd/apidiff@"+apidiffVersion)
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
	source, err := lastRelease.source()
	check(t, err)
	releasedAPI, err := lastRelease.cached("api-"+apidiffVersion, func(path string) error { return export(source, path) })
	check(t, err)

	changes := compareTypes(publicPackages(t, source), publicPackages(t, moduleRoot), isPromised)
	// apidiff exits with 0 even if it finds incompatible changes.
	report, err := tool(moduleRoot, apidiff, "-m", "-incompatible", releasedAPI, currentAPI)
	check(t, err)
	for line := range strings.Lines(report) {
		change := strings.TrimPrefix(strings.TrimSpace(line), "- ./")
		// apidiff takes a type that moved to another package for a different type, so changes
		// of type are left to compareTypes.
		if isPromised(change) && !strings.Contains(change, ": changed from ") {
			changes = append(changes, change)
		}
	}
	for _, change := range changes {
		if !removedNames.MatchString(strings.TrimPrefix(change, module+"/")) {
			t.Errorf("incompatible change to the Go API: %s", change)
		}
	}
}

func isPromised(name string) bool { return promised.MatchString(strings.TrimPrefix(name, module+"/")) }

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
