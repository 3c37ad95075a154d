package host

import (
	"os"
	"strings"
	"testing"
)

func TestBuildWithoutATagHasTheComingVersion(t *testing.T) {
	for module, want := range map[string]string{
		"v1.2.3":      "v1.2.3",
		"v1.2.3-rc.1": "v1.2.3-rc.1",
		"(devel)":     comingVersion + "-dev",

		"v0.0.0-20270102060443-0123456789ab":         comingVersion + "-dev+g0123456789ab",
		"v0.6.1-0.20270102060443-0123456789ab+dirty": comingVersion + "-dev+g0123456789ab.dirty",
	} {
		if got := versionOfModule(module); got != want {
			t.Errorf("module version %s: got %s, want %s", module, got, want)
		}
	}
}

func TestComingVersionIsNotReleased(t *testing.T) {
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	row := "| [" + strings.TrimPrefix(comingVersion, "v") + "]"
	if strings.Contains(string(changelog), row) {
		t.Errorf("the changelog lists %s as released; raise comingVersion", comingVersion)
	}
}
