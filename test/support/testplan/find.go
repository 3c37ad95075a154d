// Package testplan decides which tests each make target and each step of CI runs. tools/ci runs
// them, and test/archtest checks that no test is left out.
//
// Find lists the tests in the source. A Selection picks some of them and a Mode to run them in, and
// a Step groups selections. For example, a change of controlplane/store/tx.go concerns the step "postgres", which
// selects TestDurability in the mode "integration", because that test refers to package suite.
package testplan

import (
	"go/ast"
	"go/build/constraint"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// A Test is a top-level test, fuzz target or example.
type Test struct {
	Dir, File string // relative to the repository
	Name      string
	// Variant is set if the test differs in the integration suite. See package suite.
	Variant bool
	// Wrapped is set if its package has a WrappersFile.
	Wrapped bool

	constraint string   // the go:build line of its file
	seeded     bool     // its package has fewer seeds in "make test"
	concurrent bool     // its own body starts a goroutine
	pages      []string // the pages of the manual that it reads
}

// WrappersFile holds the TestIntegration functions that call the variants of a package.
const WrappersFile = "variants_integration_test.go"

// Integration reports whether the test runs only in the integration suite.
func (t Test) Integration() bool { return strings.HasPrefix(t.Name, "TestIntegration") }

var (
	testName    = regexp.MustCompile(`^(Test|Fuzz|Example)($|[^a-z])`)
	pageLiteral = regexp.MustCompile(`^"(?:\.\./)+(docs/.*\.md)"$`)
)

// Find returns the tests of a repository, whatever their build constraints.
func Find(repository fs.FS) ([]Test, error) {
	var tests []Test
	err := fs.WalkDir(repository, ".", func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() || dir == "." {
			return err
		}
		if ignoredDirectory.MatchString(dir) {
			return fs.SkipDir
		}
		found, err := findInPackage(repository, dir)
		tests = append(tests, found...)
		return err
	})
	return tests, err
}

// ignoredDirectory matches what Go ignores, and the data of servers that were started in the checkout.
var ignoredDirectory = regexp.MustCompile(`(^|/)([._]|(testdata|node_modules)$)|^guardyn`)

func findInPackage(repository fs.FS, dir string) ([]Test, error) {
	names, err := fs.Glob(repository, dir+"/*_test.go")
	if err != nil {
		return nil, err
	}
	var tests []Test
	graph := users{}
	for _, name := range names {
		source, err := fs.ReadFile(repository, name)
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		graph.addFile(file)
		tests = append(tests, findInFile(name, file)...)
	}

	wrapped := slices.Contains(names, path.Join(dir, WrappersFile))
	variants := graph.of("suite")
	if len(variants) > 0 && !wrapped {
		// The integration suite does not pass -short, so these tests have more seeds there.
		graph.mark(".Short", variants)
	}
	pages := pagesByReader(graph)
	for i := range tests {
		t := &tests[i]
		t.Variant = variants[t.Name] && !t.Integration()
		t.Wrapped = wrapped
		t.seeded = len(graph["testseeds"]) > 0
		t.pages = pages[t.Name]
	}
	return tests, nil
}

func pagesByReader(graph users) map[string][]string {
	pages := map[string][]string{}
	for name := range graph {
		match := pageLiteral.FindStringSubmatch(name)
		if match == nil {
			continue
		}
		for reader := range graph.of(name) {
			pages[reader] = append(pages[reader], match[1])
		}
	}
	return pages
}

func findInFile(name string, file *ast.File) (tests []Test) {
	for _, decl := range file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || f.Recv != nil || f.Name.Name == "TestMain" || !testName.MatchString(f.Name.Name) {
			continue
		}
		tests = append(tests, Test{
			Dir: path.Dir(name), File: name, Name: f.Name.Name,
			constraint: buildConstraint(file), concurrent: startsGoroutine(f),
		})
	}
	return tests
}

func buildConstraint(file *ast.File) string {
	for _, group := range file.Comments {
		for _, comment := range group.List {
			if constraint.IsGoBuild(comment.Text) {
				return comment.Text
			}
		}
	}
	return ""
}

func startsGoroutine(f *ast.FuncDecl) bool {
	for node := range ast.Preorder(f) {
		switch node := node.(type) {
		case *ast.GoStmt:
			return true
		case *ast.SelectorExpr:
			if node.Sel.Name == "Go" { // as in sync.WaitGroup
				return true
			}
		}
	}
	return false
}
