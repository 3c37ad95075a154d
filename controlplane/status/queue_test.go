package status

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/change"
)

func TestManualListsTheReasonsForWaiting(t *testing.T) {
	page, err := os.ReadFile("../../docs/operations/rollouts.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "### A change stays queued")
	section, _, _ = strings.Cut(section, "\n#")
	firstCells := regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(section, -1)
	var listed []string
	for _, code := range regexp.MustCompile("`\\w+`").FindAllString(strings.Join(firstCells, ""), -1) {
		listed = append(listed, strings.Trim(code, "`"))
	}
	// A change shows these reasons, but the metrics have no label for them.
	want := append(WaitReasons(), change.CodeRolloutOpen, change.CodeUpdateDelayed, change.CodeUpdateLogged, "cohort_unreachable")
	slices.Sort(listed)
	slices.Sort(want)
	if !slices.Equal(listed, want) {
		t.Errorf("the table lists %v, want %v", listed, want)
	}
}
