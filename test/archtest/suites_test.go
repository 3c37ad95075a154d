package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	buildConstraint = regexp.MustCompile(`(?m)^//go:build (.*)`)
	commandName     = regexp.MustCompile(`exec\.Command(?:\(|Context\([^,]+, )"([^"]+)"`)
)

// suiteProblems reports what would leave a file's tests out of both suites, run them in both, or
// make the plain suite depend on another program.
func suiteProblems(name string, body []byte) (problems []string) {
	file, err := parser.ParseFile(token.NewFileSet(), name, body, parser.SkipObjectResolution)
	if err != nil {
		return []string{err.Error()}
	}
	constraint := ""
	if m := buildConstraint.FindSubmatch(body); m != nil {
		constraint = strings.TrimSuffix(string(m[1]), " && linux")
		// "make compat" sets the tag allreleases.
		constraint = strings.TrimSuffix(strings.TrimSuffix(constraint, " && allreleases"), " && !allreleases")
		// "make drills-real" sets the tag realdrills.
		constraint = strings.TrimSuffix(constraint, " && realdrills")
		// "make interop" sets the tag interop.
		constraint = strings.TrimSuffix(constraint, " && interop")
	}
	if strings.HasPrefix(name, "test/compat/generate_") { // a generator, run by "make compat-fixtures"
		return nil
	}
	if strings.HasPrefix(name, "test/e2e/dist_") { // run by "make test-dist"
		return nil
	}
	if strings.HasPrefix(name, "test/host/") { // run by "make test-host"
		return nil
	}
	tagged := constraint == "integration"
	if !tagged && !slices.Contains([]string{"", "race", "!race", "linux", "unix"}, constraint) {
		problems = append(problems, "unsupported build constraint "+constraint)
	}
	if tagged != strings.HasSuffix(name, "_integration_test.go") {
		problems = append(problems, "use the integration tag and the suffix _integration_test.go together")
	}
	for _, decl := range file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || f.Recv != nil || f.Name.Name == "TestMain" {
			continue
		}
		is := func(prefix string) bool { return strings.HasPrefix(f.Name.Name, prefix) }
		if (is("Test") || is("Fuzz") || is("Example")) && is("TestIntegration") != tagged {
			problems = append(problems, f.Name.Name+": use the integration tag and the prefix TestIntegration together")
		}
	}
	for _, spec := range file.Imports {
		if spec.Name != nil && spec.Path.Value == `"`+module+`/test/support/suite"` {
			problems = append(problems, "do not rename the suite import: its users are found by that name")
		}
	}
	for _, m := range commandName.FindAllSubmatch(body, -1) {
		if program := string(m[1]); !tagged && program != "go" && program != "sh" {
			problems = append(problems, "running "+program+" requires the integration tag")
		}
	}
	return problems
}

func TestEveryTestIsInOneSuite(t *testing.T) {
	files(t, func(rel string, body []byte) {
		if strings.HasSuffix(rel, "_test.go") {
			for _, problem := range suiteProblems(rel, body) {
				t.Errorf("%s: %s", rel, problem)
			}
		}
	})
}

func TestSuiteProblemsAreDetected(t *testing.T) {
	const plain, tagged = "package a\n", "//go:build integration\n\npackage a\n"
	for _, tt := range []struct{ name, body string }{
		{"a_integration_test.go", tagged + "func TestA() {}"},
		{"a_integration_test.go", plain},
		{"a_test.go", tagged},
		{"a_test.go", plain + "func TestIntegrationA() {}"},
		{"a_test.go", "//go:build slow\n\n" + plain},
		{"a_test.go", plain + "var c = exec.Command(\"dig\")"},
		{"a_test.go", plain + `import s "` + module + `/test/support/suite"`},
	} {
		if got := suiteProblems(tt.name, []byte(tt.body)); len(got) != 1 {
			t.Errorf("%s with %q: got %q, want one problem", tt.name, tt.body, got)
		}
	}
}
