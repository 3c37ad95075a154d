package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/test/support/testplan"
)

// history finds the files that have changed since each step last passed.
//
// A step that passes on a clean commit records that commit in the user's cache. Suppose that
// "postgres" passed on A, and fails on B, which edits the store. C edits only a page, but the step
// still compares with A, so it runs until it passes. Trees are compared, so A need not be an ancestor.
type history struct {
	tests   []testplan.Test
	base    string // replaces the records
	changed string // replaces the records and the comparison
	commit  string // at the start of the run; empty unless the tree was clean
}

func newHistory(tests []testplan.Test) *history {
	return &history{tests: tests, base: os.Getenv("BASE"), changed: os.Getenv("CHANGED"), commit: cleanCommit()}
}

// explicit reports whether the caller has described the change.
func (h *history) explicit() bool { return h.base != "" || h.changed != "" }

// selectSteps returns the named steps. Without names, it returns all for a release, and otherwise
// those that the change concerns.
func (h *history) selectSteps(names []string, release bool) ([]testplan.Step, error) {
	all := testplan.Release()
	known := stepNames(all)
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("unknown step %q; put flags first, and choose from: %s", name, strings.Join(known, " "))
		}
	}
	var selected []testplan.Step
	for _, whole := range all {
		named := slices.Contains(names, whole.Name)
		if len(names) > 0 && !named {
			continue
		}
		if release {
			selected = append(selected, whole)
			continue
		}
		change, err := h.change(whole.Name)
		if err != nil {
			return nil, err
		}
		landing := testplan.Landing(change)
		i := slices.Index(stepNames(landing), whole.Name)
		switch {
		case i >= 0 && landing[i].Concerned:
			selected = append(selected, landing[i])
		case named: // the change says nothing about which part to run
			selected = append(selected, whole)
		}
	}
	return selected, nil
}

func stepNames(steps []testplan.Step) (names []string) {
	for _, step := range steps {
		names = append(names, step.Name)
	}
	return names
}

func (h *history) change(step string) (testplan.Change, error) {
	if h.changed != "" {
		paths, err := expandPaths(strings.Fields(h.changed))
		return testplan.NewChange(paths, h.tests), err
	}
	if h.base != "" {
		paths, err := changedSince(h.base)
		if err != nil {
			return testplan.Change{}, fmt.Errorf("BASE must be a commit of this clone; fetch it, or unset BASE: %w", err)
		}
		return testplan.NewChange(paths, h.tests), nil
	}
	paths, err := changedSinceRecord(step)
	if err == nil {
		return testplan.NewChange(paths, h.tests), nil
	}
	// There is no record, or this clone lacks its commit. The tests that count as edited are then
	// those of the last commit, if it has a parent.
	paths, _ = changedSince("HEAD^")
	return testplan.Change{Paths: paths, Everything: true}, nil
}

// expandPaths adds the files below each directory.
func expandPaths(given []string) (paths []string, err error) {
	for _, path := range given {
		if !filepath.IsLocal(path) {
			return nil, fmt.Errorf("CHANGED has %s; write each path relative to the repository", path)
		}
		// The file may have been removed, but a mistyped directory would silently select too little.
		if dir, err := os.Stat(filepath.Dir(path)); err != nil || !dir.IsDir() || strings.Contains(path, ",") {
			return nil, fmt.Errorf("CHANGED has %s; list paths in existing directories, separated by spaces, or use BASE", path)
		}
		paths = append(paths, filepath.Clean(path))
	}
	files, err := gitPaths(append([]string{"ls-files", "-z", "--"}, paths...)...)
	return append(paths, files...), err
}

func changedSinceRecord(step string) ([]string, error) {
	path, err := recordPath(step)
	if err != nil {
		return nil, err
	}
	commit, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return changedSince(string(commit))
}

// changedSince lists the files of the working tree that differ from a commit. A moved file counts
// in both places.
func changedSince(commit string) ([]string, error) {
	tracked, err := gitPaths("diff", "-z", "--name-only", "--no-renames", "--end-of-options", commit+"^{commit}", "--")
	if err != nil {
		return nil, err
	}
	untracked, err := gitPaths("ls-files", "-z", "--others", "--exclude-standard")
	return append(tracked, untracked...), err
}

func gitPaths(args ...string) ([]string, error) {
	out, err := output("git", args...)
	return strings.FieldsFunc(out, func(r rune) bool { return r == 0 }), err
}

// cleanCommit returns the commit that the working tree equals, or "".
func cleanCommit() string {
	paths, err := changedSince("HEAD")
	if err != nil || len(paths) > 0 {
		return ""
	}
	commit, _ := output("git", "rev-parse", "HEAD")
	return commit
}

func recordPath(step string) (string, error) {
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "guardyn", "ci", step), err
}

// record notes that a step has passed, if the tree has equalled one commit since the run began.
func (h *history) record(step string) error {
	// Such a run may have left out tests that the commit needs.
	partial := h.explicit() || os.Getenv("TESTFLAGS") != ""
	if partial || h.commit == "" || h.commit != cleanCommit() {
		return nil
	}
	path, err := recordPath(step)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(h.commit), 0o644)
}
