package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// variantsFile holds the wrappers that run a package's tests in the integration suite. In a package
// that has this file, hack/test.sh selects only the tests named TestIntegration....
const variantsFile = "variants_integration_test.go"

func TestEveryVariantHasAWrapper(t *testing.T) {
	files(t, func(rel string, body []byte) {
		if path.Base(rel) != variantsFile {
			return
		}
		tests, err := integrationTests(filepath.Join(top(t), path.Dir(rel)))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range tests {
			selected := strings.HasPrefix(name, "TestIntegration")
			wrapped := strings.Contains(string(body), "\t"+name+"(t)\n")
			if !selected && !wrapped {
				t.Errorf("%s uses package suite, so %s needs a wrapper that calls it", name, rel)
			}
		}
	})
}

func TestVariantsAreDetected(t *testing.T) {
	dir := t.TempDir()
	for name, source := range map[string]string{
		"helpers_test.go": `
			var table = suite.Pick(1, 2)
			func helper() { helper(); _ = table }
			func (w world) open() { helper() }
			func TestMain() { helper() }
			func TestSameFile() { helper() }`,
		"a_test.go": `
			func TestDirect() { _ = suite.Integration }
			func TestHelper() { run(helper) }
			func TestMethod() { newWorld().open() }
			func TestIntegrationOnly() {}
			func TestPlain() { open() }
			func TestShadowed() { table := 1; _ = table }`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("package a"+source), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{"TestDirect", "TestHelper", "TestIntegrationOnly", "TestMethod", "TestSameFile"}
	if got, err := integrationTests(dir); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

// integrationTests returns the sorted names of the tests in dir that the integration suite must
// run: those named TestIntegration..., and those that refer to package suite. References are
// followed by name, so two methods with the same name can add a test but cannot hide one.
func integrationTests(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	graph := users{}
	var tests []string
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, entry.Name()), nil, 0)
		if err != nil {
			return nil, err
		}
		tests = append(tests, graph.addFile(file)...)
	}
	reached := map[string]bool{}
	graph.mark("suite", reached)
	slices.Sort(tests)
	return slices.DeleteFunc(slices.Compact(tests), func(name string) bool {
		return !reached[name] && !strings.HasPrefix(name, "TestIntegration")
	}), nil
}

// users maps a name to the top-level declarations that mention it. Method names start with a dot.
type users map[string][]string

// addFile records the declarations of a file and returns the names of its tests.
func (u users) addFile(file *ast.File) (tests []string) {
	for _, decl := range file.Decls {
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			name := decl.Name.Name
			if decl.Recv != nil {
				name = "." + name
			}
			if name != "TestMain" && (strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz")) {
				tests = append(tests, name)
			}
			u.add(file, name, decl.Body)
		case *ast.GenDecl:
			for _, spec := range decl.Specs {
				if value, ok := spec.(*ast.ValueSpec); ok {
					for _, name := range value.Names {
						u.add(file, name.Name, value)
					}
				}
			}
		}
	}
	return tests
}

// add records user as a user of every name in node, except local variables.
func (u users) add(file *ast.File, user string, node ast.Node) {
	ast.Inspect(node, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			u["."+n.Sel.Name] = append(u["."+n.Sel.Name], user)
			if n.Sel.IsExported() { // may be declared in export_test.go
				u[n.Sel.Name] = append(u[n.Sel.Name], user)
			}
			u.add(file, user, n.X)
			return false
		case *ast.Ident:
			if n.Obj == nil || !declaredInFunction(file, n.Obj.Pos()) {
				u[n.Name] = append(u[n.Name], user)
			}
		}
		return true
	})
}

func declaredInFunction(file *ast.File, pos token.Pos) bool {
	return slices.ContainsFunc(file.Decls, func(decl ast.Decl) bool {
		f, ok := decl.(*ast.FuncDecl)
		return ok && f.Pos() <= pos && pos < f.End() && pos != f.Name.Pos()
	})
}

// mark adds the direct and indirect users of name to reached.
func (u users) mark(name string, reached map[string]bool) {
	for _, user := range u[name] {
		if !reached[user] {
			reached[user] = true
			u.mark(user, reached)
		}
	}
}
