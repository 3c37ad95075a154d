package archtest

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"slices"
	"strings"
	"testing"
)

func TestServicesAssertNoStore(t *testing.T) {
	services := []string{"controlplane", "protocol", "zone", "internal", "cmd/gdn/host"}
	files(t, func(rel string, body []byte) {
		if !strings.HasSuffix(rel, ".go") || strings.HasSuffix(rel, "_test.go") ||
			!slices.ContainsFunc(services, func(dir string) bool { return within(rel, dir) }) {
			return
		}
		file, err := parser.ParseFile(token.NewFileSet(), rel, body, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			assertion, ok := n.(*ast.TypeAssertExpr)
			if !ok {
				continue
			}
			if text := types.ExprString(assertion); strings.Contains(strings.ToLower(text), "store") {
				t.Errorf("%s: %s: declare the method in a store interface instead", rel, text)
			}
		}
	})
}

func isSource(rel string) bool {
	return strings.HasSuffix(rel, ".go") && !strings.HasSuffix(rel, "_test.go")
}

// A second place that signs or admits a version would soon disagree with the first.
func TestOnePipelinePublishes(t *testing.T) {
	onlyIn := map[string][]string{
		".NextVersion(":    {"pipeline.go"},
		".Seal(":           {"pipeline.go"},
		".ActivateStored(": {"pipeline.go"},
		".Publish(":        {"pipeline.go"},
		".ProposeRollout(": {"pipeline.go"},
		"&refusal{":        {"admit.go", "refusal.go"},
		"refuseFor(":       {"admit.go", "refusal.go"},
	}
	found := map[string]bool{}
	files(t, func(rel string, body []byte) {
		if !isSource(rel) || path.Dir(rel) != "controlplane/publish" {
			return
		}
		for text, allowed := range onlyIn {
			if !bytes.Contains(body, []byte(text)) {
				continue
			}
			found[text] = true
			if !slices.Contains(allowed, path.Base(rel)) {
				t.Errorf("%s has %s, which belongs in %s", rel, text, allowed[0])
			}
		}
	})
	for text := range onlyIn {
		if !found[text] {
			t.Errorf("no file has %s: update this test", text)
		}
	}
}
