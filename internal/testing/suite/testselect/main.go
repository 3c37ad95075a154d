// Command testselect restricts "go test -tags integration" to the integration suite.
//
// Usage:
//
//	testselect packages             print the directories from stdin that have integration tests
//	testselect exec BINARY ARG...   run only the integration tests; for "go test -exec"
package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/guardyn-edge/guardyn/internal/testing/suite"
)

func main() {
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 1 && args[0] == "packages":
		err = printPackages()
	case len(args) > 1 && args[0] == "exec":
		err = execTests(args[1], args[2:])
	default:
		err = errors.New("usage: testselect packages | testselect exec BINARY [ARG...]")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "testselect:", err)
		os.Exit(1)
	}
}

// printPackages prints relative paths, because the checkout's own path may contain spaces.
func printPackages() error {
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	found := false
	dirs := bufio.NewScanner(os.Stdin)
	for dirs.Scan() {
		tests, err := suite.IntegrationTests(dirs.Text())
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, dirs.Text())
		if err != nil {
			return err
		}
		if len(tests) > 0 {
			found = true
			fmt.Println("./" + rel)
		}
	}
	if !found {
		return errors.New("these packages have no integration tests; run make test instead")
	}
	return dirs.Err()
}

// execTests relies on "go test" running each binary in its package's directory. A -test.run flag
// in args overrides the selection.
func execTests(binary string, args []string) error {
	tests, err := suite.IntegrationTests(".")
	if err != nil {
		return err
	}
	run := "-test.run=^(" + strings.Join(tests, "|") + ")$"
	return syscall.Exec(binary, append([]string{binary, run}, args...), os.Environ())
}
