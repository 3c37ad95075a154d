package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

func TestCommandOfEveryDeclaredFixParses(t *testing.T) {
	target := remedy.Target{
		Zone: "example.com", Workspace: "Shop", Host: "www.example.com", Name: "name", Pool: "app", Rule: "custom rule 1",
		Site: []string{"www.example.com", "--path", "/api"}, Backend: []string{"--origin", "URL"}, Parts: []string{"www"}, PHP: "127.0.0.1:9000",
	}
	checked := map[string]bool{}
	for _, d := range problem.Declarations() {
		for _, fix := range d.Fixes {
			offer := remedy.Choose([]remedy.Fix{fix}, target, remedy.Rights{Edit: true, Publish: true, Operator: true})
			if fix.Command != "" && offer.Commands == nil {
				t.Errorf("%s: %s has an unknown variable", d.Code, fix.Command)
			}
			for _, command := range offer.Commands {
				if checked[command] {
					continue
				}
				checked[command] = true
				if err := parseCommand(strings.ReplaceAll(command, "DURATION", "5s")); err != nil {
					t.Errorf("%s: %s: %v", d.Code, command, err)
				}
			}
		}
	}
}

func parseCommand(line string) error {
	cmd, rest, err := newApp(cmdutil.Invocation{}).root().Find(strings.Fields(line)[1:])
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}
	if cmd.HasSubCommands() {
		return fmt.Errorf("%s is only a group", cmd.CommandPath())
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}
