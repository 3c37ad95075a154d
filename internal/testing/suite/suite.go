// Package suite divides the tests between "make test-all", which needs only Go, and "make
// test-integration", which builds with the integration tag and may use other programs.
//
// A test that refers to this package, directly or through helpers in its own directory, has one
// variant for each suite, usually SQLite and PostgreSQL. The integration suite runs every test of a
// package whose tests import this one. A package with only a few such tests can instead call each
// from a TestIntegration function in variants_integration_test.go. test/archtest checks that file.
package suite

import (
	"fmt"
	"strings"
)

// Pick returns the argument that belongs to the current suite.
func Pick[T any](plain, integration T) T {
	if Integration {
		return integration
	}
	return plain
}

// Databases returns the rows of a test table that belong to the current suite: the row named
// "Postgres", in any letter case, with the integration tag, and all other rows without it.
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

// Require returns an error without the integration tag. Rigs call it before they use an external
// program, so that a misplaced test fails even on a machine that has the program.
func Require(program string) error {
	if Integration {
		return nil
	}
	return fmt.Errorf("%s is only available with -tags integration: move the test to a *_integration_test.go file", program)
}
