package standalone

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReleasedFlagsAreReportedUntilTheirValuesAreKnown(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, flagsFile), []byte("acme-email\nallow-origins\n"), 0o600))
	for _, start := range []struct{ given, want string }{
		{"", "acme-email allow-origins"}, {"allow-origins", "acme-email"}, {"", "acme-email"}, {"acme-email", ""}, {"", ""},
	} {
		unsaved, err := UnsavedFlags(dir, func(flag string) bool { return flag == start.given })
		if got := strings.Join(unsaved, " "); err != nil || got != start.want {
			t.Errorf("with %q: got %q, %v; want %q", start.given, got, err, start.want)
		}
	}
}
