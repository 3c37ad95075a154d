package builds

import (
	"bytes"
	"debug/elf"
	"debug/gosym"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
	"github.com/guardyn-edge/guardyn/test/support/testbuild"
)

func TestPlainBuildHasNone(t *testing.T) {
	plain, armed := build(t), build(t, "-tags=failpoint")
	words := []string{"GUARDYN_TEST_FAILPOINT"}
	for _, p := range failpoint.All() {
		words = append(words, p.String())
	}
	for _, word := range words {
		if bytes.Contains(plain, []byte(word)) {
			t.Errorf("the plain build contains %s", word)
		}
		if !bytes.Contains(armed, []byte(word)) {
			t.Errorf("the build with the tag lacks %s", word)
		}
	}
	if names := failpointFunctions(t, plain); len(names) > 0 {
		t.Errorf("the plain build contains %s", names)
	}
	if len(failpointFunctions(t, armed)) == 0 {
		t.Error("the build with the tag has no function of package failpoint")
	}
}

// build returns the contents of a gdn binary. The process tests use the same builds.
func build(t *testing.T, flags ...string) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "gdn")
	if err := testbuild.Gdn(path, flags...); err != nil {
		t.Fatal(err)
	}
	binary, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

// failpointFunctions lists the functions of package failpoint in a binary. It reads the runtime's
// function table, because the binary has no symbol table.
func failpointFunctions(t *testing.T, binary []byte) (names []string) {
	t.Helper()
	file, err := elf.NewFile(bytes.NewReader(binary))
	if err != nil {
		t.Fatal(err)
	}
	data, err := file.Section(".gopclntab").Data()
	if err != nil {
		t.Fatal(err)
	}
	table, err := gosym.NewTable(nil, gosym.NewLineTable(data, file.Section(".text").Addr))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range table.Funcs {
		if strings.Contains(f.Name, "internal/sys/failpoint.") {
			names = append(names, f.Name)
		}
	}
	return names
}
