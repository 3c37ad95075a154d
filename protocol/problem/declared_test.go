package problem

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// It reads the codes from their source, so that a new one cannot be forgotten.
func TestEveryCodeHasOneDeclaration(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "codes.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	var codes, declared []Code
	for node := range ast.Preorder(file) {
		if literal, ok := node.(*ast.BasicLit); ok {
			code, _ := strconv.Unquote(literal.Value)
			codes = append(codes, Code(code))
		}
	}
	for _, d := range Declarations() {
		declared = append(declared, d.Code)
	}
	slices.Sort(codes)
	slices.Sort(declared)
	if !slices.Equal(codes, declared) {
		t.Errorf("the codes are\n%v\nbut declared.go has\n%v", codes, declared)
	}
}

func TestDeclarationsAreComplete(t *testing.T) {
	everything := remedy.Rights{Edit: true, Publish: true, Operator: true}
	for _, d := range Declarations() {
		if d.Severity == "" || d.Subject == "" || d.Cause == "" || len(d.Fixes) == 0 {
			t.Fatalf("%s lacks a severity, subject, cause or fix", d.Code)
		}
		for _, f := range d.Fixes {
			if f.Text == "" || strings.Contains(f.Text, "gdn ") || f.Action.Page().Needs == "" {
				t.Errorf("%s: the fix %q needs an action, and a text that names no command", d.Code, f.Text)
			}
		}
		last := remedy.Choose(d.Fixes[len(d.Fixes)-1:], remedy.Target{Zone: "example.com"}, everything)
		if last.Link == "" || last.Text != d.Code.Fix() {
			t.Errorf("%s: the last fix must need no more than the zone", d.Code)
		}
	}
}
