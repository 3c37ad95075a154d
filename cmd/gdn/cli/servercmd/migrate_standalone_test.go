package servercmd

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/standalone"
)

func TestDowngradeKnowsTheSettingsOfEachRelease(t *testing.T) {
	for release, schema := range map[string]int64{"4857706": 14, "4d88fc8": 28, "3491672": 34, "e4882ca": 45, "974d913": 47, "0c8c543": 47, "cd57f89": 48, "8642380": 48} {
		text, err := os.ReadFile("../../../../test/compat/testdata/released/" + release + "/variables.txt")
		if err != nil {
			t.Fatal(err)
		}
		known := strings.Fields(string(text))
		want := slices.DeleteFunc(cmdutil.ServerEnviron(), func(name string) bool { return slices.Contains(known, name) })
		slices.Sort(want)
		if got := standalone.SettingsAfter(schema); !slices.Equal(got, want) {
			t.Errorf("release %s lacks %v, but addedSettings gives %v", release, want, got)
		}
	}
}
