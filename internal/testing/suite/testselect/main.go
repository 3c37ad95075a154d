// Testselect restricts "go test -tags integration" to the tests that "make test" does not run.
//
// Usage:
//
//	testselect packages DIR...      print the directories that have integration tests
//	testselect exec BINARY ARG...   run only the integration tests; for "go test -exec"
package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/guardyn-edge/guardyn/internal/testing/suite"
)

func main() {
	err := errors.New("usage: testselect packages DIR... | testselect exec BINARY ARG")
	if len(os.Args) > 2 {
		switch os.Args[1] {
		case "packages":
			err = printPackages(os.Args[2:])
		case "exec":
			err = execTests(os.Args[2], os.Args[3:])
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "testselect:", err)
		os.Exit(1)
	}
}

func printPackages(dirs []string) error {
	for _, dir := range dirs {
		tests, err := suite.IntegrationTests(dir)
		if err != nil {
			return err
		}
		if len(tests) > 0 {
			fmt.Println(dir)
		}
	}
	return nil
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
