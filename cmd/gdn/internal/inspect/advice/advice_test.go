package advice

import (
	"go/ast"
	"go/parser"
	"go/token"
	"strconv"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
)

// runtimeCodes reads the codes from their source, so that a new one cannot be forgotten.
func runtimeCodes(t *testing.T) (codes []problem.Code) {
	file, err := parser.ParseFile(token.NewFileSet(), "../../../../../internal/protocol/problem/codes.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		spec, ok := node.(*ast.ValueSpec)
		if !ok || len(spec.Values) != 1 {
			continue
		}
		if literal, ok := spec.Values[0].(*ast.BasicLit); ok && literal.Kind == token.STRING {
			code, _ := strconv.Unquote(literal.Value)
			codes = append(codes, problem.Code(code))
		}
	}
	return codes
}

func TestRuntimeProblemsNameNoCommandThatTheConsoleHas(t *testing.T) {
	codes := runtimeCodes(t)
	if len(codes) < len(ofRuntimeProblems) {
		t.Fatalf("found only the codes %v", codes)
	}
	for _, code := range codes {
		text := ForRuntimeProblem(string(code), code.Fix()).Text
		// The console cannot run a function.
		if strings.Contains(strings.ReplaceAll(text, "gdn function test", ""), "gdn ") {
			t.Errorf("the advice for %s is %q; add it to ofRuntimeProblems", code, text)
		}
	}
}

func TestPerformer(t *testing.T) {
	for _, c := range []struct {
		rights Rights
		action Action
		want   string
	}{
		{Rights{}, ShowEvents, ""},
		{Rights{}, EditTLS, "an editor"},
		{Rights{Edit: true}, Publish, "an operator"},
		{Rights{Edit: true, AdminsPublish: true}, EditDNSSEC, "an admin"},
		{Rights{Edit: true, Publish: true, AdminsPublish: true}, Publish, ""},
		{Rights{Edit: true, Publish: true, AdminsPublish: true}, GrantOrigin, "an operator"},
	} {
		if got := c.rights.Performer(c.action); got != c.want {
			t.Errorf("%s with %+v: got %q, want %q", c.action, c.rights, got, c.want)
		}
	}
}
