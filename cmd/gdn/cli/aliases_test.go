package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

func TestCommandNamesAreUniqueAndHaveTheirSynonyms(t *testing.T) {
	var visit func(*cobra.Command)
	visit = func(parent *cobra.Command) {
		named := map[string]*cobra.Command{}
		for _, cmd := range parent.Commands() {
			visit(cmd)
			for _, name := range append([]string{cmd.Name()}, cmd.Aliases...) {
				if named[name] != nil {
					t.Errorf("%s has two commands named %s", parent.CommandPath(), name)
				}
				named[name] = cmd
			}
		}
		if named["add"] != named["create"] || named["rm"] != named["delete"] {
			t.Errorf("%s lacks a synonym", parent.CommandPath())
		}
	}
	visit(newApp(cmdutil.Invocation{}).root())
}

func TestHelpNamesTheValueOfEveryFlag(t *testing.T) {
	var reference strings.Builder
	if err := WriteReference(&reference); err != nil {
		t.Fatal(err)
	}
	for _, flag := range regexp.MustCompile(`(?m)^ +(-\w, )?--[a-z-]+ [a-z0-9]\S*  `).FindAllString(reference.String(), -1) {
		t.Errorf("%s: want a name in upper case, such as DURATION", strings.TrimSpace(flag))
	}
}

func TestListingsReportAnUnreachableControlPlane(t *testing.T) {
	for _, line := range []string{"site list", "site show example.com", "site rm example.com", "node show a", "user show a@example.com", "pool list example.com"} {
		code, _, stderr := run([]string{"GUARDYN_API_URL=http://127.0.0.1:1"}, strings.Fields(line)...)
		if code != cmdutil.ExitError || !strings.Contains(stderr, "is the control plane running") {
			t.Errorf("%s: exit code %d, printed %q", line, code, stderr)
		}
	}
}
