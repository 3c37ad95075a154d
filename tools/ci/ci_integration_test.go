//go:build integration

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testplan"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func git(t *testing.T, args string) {
	t.Helper()
	if _, err := output("git", strings.Fields("-c user.name=test -c user.email=test@example.com "+args)...); err != nil {
		t.Fatal(err)
	}
}

func commit(t *testing.T, path, text string) {
	t.Helper()
	write(t, path, text)
	git(t, "add .")
	git(t, "commit -m edit")
}

// enterRepository starts in a new repository, without records.
func enterRepository(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	for _, name := range []string{"BASE", "CHANGED", "TESTFLAGS"} {
		t.Setenv(name, "")
	}
	git(t, "init")
	commit(t, "Makefile", "good:\n\t@true\nbad:\n\t@false\n")
}

func wantSteps(t *testing.T, want string) {
	t.Helper()
	steps, err := newHistory(nil).selectSteps(nil, false)
	if got := strings.Join(stepNames(steps), " "); err != nil || got != want {
		t.Fatalf("got steps %q, %v; want %q", got, err, want)
	}
}

const landingSteps = "core postgres barrier bridge browser edge provider manual race"

func passAll(t *testing.T, h *history) {
	t.Helper()
	for step := range strings.FieldsSeq(landingSteps) {
		if err := h.record(step); err != nil {
			t.Fatal(err)
		}
	}
}

func TestIntegrationStepsCompareWithTheirLastPass(t *testing.T) {
	enterRepository(t)
	wantSteps(t, landingSteps)
	passAll(t, newHistory(nil))
	wantSteps(t, "core")

	commit(t, "controlplane/store/a b.go", "1")
	commit(t, "README.md", "1")
	wantSteps(t, "core postgres manual")
	passAll(t, newHistory(nil))
	git(t, "mv controlplane zone")
	write(t, "bridge/new.go", "1")
	wantSteps(t, "core postgres bridge")

	// This repository lacks the recorded commits.
	t.Chdir(t.TempDir())
	git(t, "init")
	commit(t, "other", "1")
	wantSteps(t, landingSteps)
}

func TestIntegrationOnlyAWholeRunOfACommitIsRecorded(t *testing.T) {
	enterRepository(t)
	editedDuringTheRun := newHistory(nil)
	write(t, "new", "1")
	dirty := newHistory(nil)
	passAll(t, editedDuringTheRun)
	commit(t, "new", "1")
	passAll(t, editedDuringTheRun)
	passAll(t, dirty)
	for name, value := range map[string]string{"BASE": "HEAD", "CHANGED": "zone", "TESTFLAGS": "-run=None"} {
		t.Setenv(name, value)
		passAll(t, newHistory(nil))
		t.Setenv(name, "")
	}
	wantSteps(t, landingSteps)
}

func TestIntegrationCallerDescribesTheChange(t *testing.T) {
	enterRepository(t)
	commit(t, "node/a.go", "1")
	commit(t, "controlplane/store/a.go", "1")
	t.Setenv("BASE", "HEAD^")
	wantSteps(t, "core postgres")
	t.Setenv("BASE", "mistyped")
	if _, err := newHistory(nil).selectSteps(nil, false); err == nil {
		t.Error("an unknown BASE is accepted")
	}
	for _, mistyped := range []string{"stoer/a.go", "node,store", "/store"} {
		t.Setenv("CHANGED", mistyped)
		if _, err := newHistory(nil).selectSteps(nil, false); err == nil {
			t.Errorf("CHANGED=%s is accepted", mistyped)
		}
	}
	t.Setenv("CHANGED", "./node/ README.md")
	wantSteps(t, "core manual race")
	if _, err := newHistory(nil).selectSteps([]string{"postgress"}, false); err == nil {
		t.Error("an unknown step is accepted")
	}
}

func TestIntegrationFailedStepStopsNoOther(t *testing.T) {
	enterRepository(t)
	var out strings.Builder
	err := runSteps(&out, []testplan.Step{
		{Name: "postgres", Make: []string{"bad", "good"}},
		{Name: "barrier", Make: []string{"good"}, Idle: []string{"bad"}},
		{Name: "bridge", Make: []string{"good"}},
	}, &tester{}, newHistory(nil))
	summary := regexp.MustCompile(`postgres .* FAILED.*\nbarrier .* FAILED.*\nbridge .* passed\nleft out: core browser `)
	if err == nil || !summary.MatchString(out.String()) {
		t.Errorf("got %v after:\n%s", err, &out)
	}
	wantSteps(t, strings.Replace(landingSteps, " bridge", "", 1))
}
