//go:build integration

package cli_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// step is a command of a console block with what it prints.
type step struct{ command, output string }

func (b block) steps() []step {
	var steps []step
	goesOn := false // the command, behind a backslash at the end of its line
	for line := range strings.Lines(b.text) {
		command, begins := strings.CutPrefix(line, "$ ")
		switch {
		case goesOn:
			steps[len(steps)-1].command += "\n" + strings.TrimSuffix(line, "\n")
		case begins:
			steps = append(steps, step{command: strings.TrimSuffix(command, "\n")})
		case len(steps) > 0:
			steps[len(steps)-1].output += line
		}
		goesOn = (begins || goesOn) && strings.HasSuffix(line, "\\\n")
	}
	return steps
}

// pagesWithManyTrials run with a short soak. The pages do not show that, because readers copy them.
var pagesWithManyTrials = []string{"sites.md", "nginx-caddy.md"}

// TestIntegrationDocumentsTellTheTruth runs the commands of every document against a fleet of its own and compares what
// they print with what the document shows. A page that links to the example zone starts with the commands that create it.
func TestIntegrationDocumentsTellTheTruth(t *testing.T) {
	var pages []string
	for _, pattern := range []string{
		"../../../README.md",
		"../../../docs/guide/*.md",
		"../../../docs/operations/*.md",
		"../../../docs/reference/*.md",
	} {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("%s: %v, %d pages", pattern, err, len(found))
		}
		pages = append(pages, found...)
	}
	examples, err := filepath.Abs("../../../examples")
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range pages {
		blocks := readBlocks(t, page)
		if strings.Contains(prose(t, page), "](../README.md#the-example-zone)") {
			blocks = append(readBlocks(t, "../../../docs/README.md"), blocks...)
		}
		t.Run(filepath.Base(page), func(t *testing.T) {
			t.Parallel()
			for _, b := range blocks {
				// The provider's acceptance tests run the blocks of HCL.
				if !slices.Contains([]string{"console", "text", "yaml", "json", "ini", "hcl"}, b.language) {
					t.Errorf("%s:%d: a block of %q is not run by any test", page, b.line, b.language)
				}
			}
			if !slices.ContainsFunc(blocks, func(b block) bool { return b.language == "console" }) {
				return
			}
			dir := t.TempDir()
			if err := os.Symlink(examples, filepath.Join(dir, "examples")); err != nil {
				t.Fatal(err)
			}
			environ := append(os.Environ(), pageServices(t, page, dir)...)
			environ = append(environ, "XDG_CONFIG_HOME="+filepath.Join(dir, "config"))
			environ = append(environ, "no_proxy=*") // everything is on this machine
			if slices.Contains(pagesWithManyTrials, filepath.Base(page)) {
				runStep(t, page, dir, environ, step{command: "gdn cluster set soak=100ms", output: "…\n"})
			}
			for _, b := range blocks {
				if b.language != "console" {
					continue
				}
				for _, s := range b.steps() {
					runStep(t, fmt.Sprintf("%s:%d", b.page, b.line), dir, environ, s)
				}
			}
		})
	}
}

func runStep(t *testing.T, where, dir string, environ []string, s step) {
	t.Helper()
	cmd := exec.Command("bash", "-c", s.command)
	cmd.Dir, cmd.Env = dir, environ
	if strings.Contains(s.command, " & ") {
		// What it leaves running, a service in the background, ends with the test.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		t.Cleanup(func() {
			if cmd.Process != nil {
				_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // nobody may be left
			}
		})
	}
	out, err := cmd.CombinedOutput()
	shown := strings.Contains("\n"+s.output, "\nerror: ") || strings.Contains("\n"+s.output, "\n{\"error\":")
	if (err != nil) != shown {
		t.Errorf("%s: %s: %v\n%s", where, s.command, err, out)
	}
	if !matches(s.output, string(out)) {
		t.Errorf("%s: %s\nprinted:\n%s\nthe document shows:\n%s", where, s.command, out, s.output)
	}
}
