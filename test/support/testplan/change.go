package testplan

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// A Change is what differs from a tree that has passed.
type Change struct {
	// Paths has the added, edited and removed files.
	Paths []string
	// Everything is set if every step must run in full, whatever Paths has.
	Everything bool

	packages map[string]bool // whose tests cover Paths
}

// testScripts can change the result of any test.
const testScripts = `go\.(mod|sum)|Makefile|\.ci|tools/scripts/(covered|need|tmpdir)\.sh|tools/ci|test/support/(suite|testplan)`

// NewChange returns the change of the given files. Each belongs to the nearest package with tests.
func NewChange(paths []string, tests []Test) Change {
	tested := map[string]bool{}
	for _, t := range tests {
		tested[t.Dir] = true
	}
	c := Change{Paths: paths, packages: map[string]bool{}}
	for _, dir := range paths {
		for !tested[dir] && dir != path.Dir(dir) {
			dir = path.Dir(dir)
		}
		c.packages[dir] = true
	}
	c.Everything = c.touches(testScripts)
	return c
}

// touches reports whether a changed file, or a directory above one, matches a regular expression.
func (c Change) touches(expression string) bool {
	pattern := regexp.MustCompile("^(" + expression + ")(/|$)")
	return c.Everything || slices.ContainsFunc(c.Paths, pattern.MatchString)
}

// outside returns the change without the files below a directory.
func (c Change) outside(dir string) Change {
	isBelow := func(file string) bool { return strings.HasPrefix(file, dir+"/") }
	c.Paths = slices.DeleteFunc(slices.Clone(c.Paths), isBelow)
	return c
}

// editedFile ignores Everything, which would otherwise turn a landing into a release check.
func (c Change) editedFile(t Test) bool { return slices.Contains(c.Paths, t.File) }

func (c Change) editedPackage(t Test) bool { return c.Everything || c.packages[t.Dir] }

func (c Change) editedPage(t Test) bool {
	return slices.ContainsFunc(t.pages, func(page string) bool {
		return c.Everything || slices.Contains(c.Paths, page)
	})
}
