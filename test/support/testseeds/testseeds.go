// Package testseeds shortens slow randomised tests in "make test". CI runs the packages whose tests
// import it a second time, with all their seeds.
package testseeds

import "os"

// Count returns how many of its seeds a test runs: a fifth in "make test", and otherwise all. Call
// it inside the test, because only then does Go cache the two results separately.
func Count(all int) int {
	if os.Getenv("GUARDYN_TEST_QUICK") == "" {
		return all
	}
	return max(all/5, 1)
}
