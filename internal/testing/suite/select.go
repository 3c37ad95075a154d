package suite

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// IntegrationTests returns the sorted names of the tests in dir that the integration suite runs:
// those named TestIntegration..., and those that refer to this package. References are followed by
// name, so two methods with the same name can select a test needlessly but cannot hide one.
func IntegrationTests(dir string) ([]string, error) {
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
