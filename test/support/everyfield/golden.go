package everyfield

import (
	"os"
	"strings"
	"testing"
)

// Golden compares what describe returns for each case with a file, or rewrites the file if update is
// set. The file has a line for each field, with the results of its steps.
func Golden(t *testing.T, file string, update bool, describe func(Case) string) {
	t.Helper()
	var lines []string
	path := ""
	for _, c := range Cases() {
		if c.Path != path {
			path = c.Path
			lines = append(lines, path)
		}
		lines[len(lines)-1] += strings.TrimRight(" | "+describe(c), " ")
	}
	if update {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	recorded := map[string]string{}
	for line := range strings.Lines(string(text)) {
		path, _, _ := strings.Cut(line, " ")
		recorded[path] = strings.TrimSpace(line)
	}
	for _, line := range lines {
		path, _, _ := strings.Cut(line, " ")
		if line != recorded[path] {
			t.Errorf("%s differs; run the test with -update to record a new field\n got %s\nwant %s", file, line, recorded[path])
		}
		delete(recorded, path)
	}
	for path := range recorded {
		t.Errorf("%s has the field %s, which no longer exists", file, path)
	}
}
