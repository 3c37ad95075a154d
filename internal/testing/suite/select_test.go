package suite

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestSelection(t *testing.T) {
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
	if got, err := IntegrationTests(dir); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
