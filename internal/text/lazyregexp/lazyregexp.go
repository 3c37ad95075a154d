// Package lazyregexp compiles regular expressions on first use. Every gdn command pays for the
// package-level variables of all packages, and a repetition such as {1,255} is slow to compile.
package lazyregexp

import (
	"regexp"
	"sync"
)

// New returns a function that compiles pattern once. That function panics if pattern is invalid.
func New(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
