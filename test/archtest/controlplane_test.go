package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"strings"
	"testing"
)

// maxMethods limits the methods of one type under "internal" or in the hosts.
const maxMethods = 50

func TestServicesAreSmallAndAssertNoStore(t *testing.T) {
	methods := map[string]int{}
	files(t, func(rel string, body []byte) {
		if !strings.HasSuffix(rel, ".go") || strings.HasSuffix(rel, "_test.go") ||
			!within(rel, "internal") && !within(rel, "cmd/gdn/internal/host") {
			return
		}
		file, err := parser.ParseFile(token.NewFileSet(), rel, body, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		prefix := path.Dir(rel) + "."
		for n := range ast.Preorder(file) {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Recv != nil {
					methods[prefix+strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*")]++
				}
			case *ast.TypeSpec:
				if i, ok := n.Type.(*ast.InterfaceType); ok {
					methods[prefix+n.Name.Name] = i.Methods.NumFields()
				}
			case *ast.TypeAssertExpr:
				text := types.ExprString(n)
				if strings.Contains(strings.ToLower(text), "store") {
					t.Errorf("%s: %s: declare the method in a store interface instead", rel, text)
				}
			}
		}
	})
	if len(methods) == 0 {
		t.Fatal("found no types")
	}
	for name, n := range methods {
		if n > maxMethods {
			t.Errorf("%s has %d methods, more than %d: split it", name, n, maxMethods)
		}
	}
}
