//go:build integration

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// cached returns a path in the user's cache directory, and calls create if it does not exist yet.
// A stable source path lets Go reuse its build cache between runs.
func (r release) cached(name string, create func(path string) error) (string, error) {
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir = filepath.Join(dir, "guardyn-compat", string(r))
	path := filepath.Join(dir, name)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	scratch, err := os.MkdirTemp(dir, "partial-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(scratch)
	if err := create(filepath.Join(scratch, name)); err != nil {
		return "", err
	}
	if err := os.Rename(filepath.Join(scratch, name), path); err != nil && !os.IsExist(err) {
		return "", err
	}
	return path, nil
}

func (r release) source() (string, error) {
	return r.cached("source", func(path string) error {
		_, err := tool(moduleRoot, "git", "archive", "--prefix=source/", "-o", path+".tar", string(r))
		if err != nil {
			return fmt.Errorf("cannot read released commit %s from the Git history; "+
				"in a shallow clone, run \"git fetch --unshallow\": %w", r, err)
		}
		_, err = tool(filepath.Dir(path), "tar", "-xf", path+".tar")
		return err
	})
}

// building keeps parallel tests from compiling the same release twice.
var building sync.Mutex

// binary returns the path of the release's binary.
func (r release) binary(t testing.TB) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	source, err := r.source()
	check(t, err)
	path, err := r.cached("gdn", func(path string) error { return build(source, path) })
	check(t, err)
	return path
}

func build(source, path string) error {
	_, err := tool(source, "go", "build", "-buildvcs=false", "-ldflags=-s", "-o", path, "./cmd/gdn")
	return err
}
