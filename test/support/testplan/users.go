package testplan

import (
	"go/ast"
	"go/token"
	"slices"
)

// users maps a name to the top-level declarations of a package that mention it. Method names start
// with a dot, and string literals keep their quotes. References are followed by name, so two methods
// with the same name can add a user but cannot hide one.
type users map[string][]string

// addFile records the declarations of a file.
func (u users) addFile(file *ast.File) {
	for _, decl := range file.Decls {
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			name := decl.Name.Name
			if decl.Recv != nil {
				name = "." + name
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
		case *ast.BasicLit:
			u[n.Value] = append(u[n.Value], user)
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

// of returns the direct and indirect users of name.
func (u users) of(name string) map[string]bool {
	reached := map[string]bool{}
	u.mark(name, reached)
	return reached
}
