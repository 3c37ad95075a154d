// Package suite divides the tests between "make test-all", which needs only Go, and "make
// test-integration", which builds with the integration tag and may use other programs.
//
// A test that refers to this package, directly or through helpers in its own directory, has one
// variant for each suite, usually SQLite and PostgreSQL. Package testplan finds these tests. If a
// package has a variants_integration_test.go, only its TestIntegration functions run in the
// integration suite, so that file must call each variant. test/archtest checks it.
package suite

import (
	"fmt"
	"os"
	"strings"
)

// Integration reports whether the integration suite is running. With GUARDYN_TEST_PLAIN, a binary
// with the integration tag runs the plain variants, so one compilation serves both suites.
var Integration = tagged && os.Getenv("GUARDYN_TEST_PLAIN") == ""

// Pick returns the argument that belongs to the current suite.
func Pick[T any](plain, integration T) T {
	if Integration {
		return integration
	}
	return plain
}

// Databases returns the rows of a test table that belong to the current suite: the row named
// "Postgres", in any letter case, in the integration suite, and otherwise all other rows.
func Databases[T any](table map[string]T) map[string]T {
	rows := map[string]T{}
	for name, row := range table {
		if postgres := strings.EqualFold(name, "postgres"); Pick(!postgres, postgres) {
			rows[name] = row
		}
	}
	if len(rows) == 0 {
		panic("suite.Databases: the table needs a row for each suite")
	}
	return rows
}

// Require returns an error outside the integration suite. Rigs call it before they use an external
// program, so that a misplaced test fails even on a machine that has the program.
func Require(program string) error {
	if Integration {
		return nil
	}
	return fmt.Errorf("%s is only available with -tags integration: move the test to a *_integration_test.go file", program)
}
