// Package safeguard holds the tests of how plans, replay, comparisons and trials together treat an edit
// of each option. Its subdirectories implement a node's safeguards.
package safeguard
