package archtest

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/guardyn-edge/guardyn/test/support/testplan"
)

func findTests(t *testing.T, repository fs.FS) []testplan.Test {
	t.Helper()
	tests, err := testplan.Find(repository)
	if err != nil {
		t.Fatal(err)
	}
	return tests
}

// runByHand has the test functions that are tools. "make compat-fixtures" writes files, and
// "make drills-real" is a measurement that takes over an hour.
var runByHand = []string{
	"test/compat TestGenerate", "test/realdrills TestIntegrationRealDrills",
	"test/compat TestIntegrationBridgeDrills", "test/compat TestIntegrationBridgeDrillsOfAMixedCohort",
	"test/compat TestIntegrationBacklogDrills", "test/compat TestIntegrationGuideDrills",
	"test/compat TestIntegrationBridgeDrillsOfFailedChanges", "test/compat TestIntegrationBridgeDrillsOfAnUpgrade",
}

// neverRun returns the tests that no step runs. The release check includes the steps of a landing.
func neverRun(tests []testplan.Test) (names []string) {
	isRun := map[string]bool{}
	for _, step := range testplan.Release() {
		for _, run := range step.Runs(tests) {
			isRun[run.File+" "+run.Name] = true
		}
	}
	for _, test := range tests {
		if !isRun[test.File+" "+test.Name] {
			names = append(names, test.Dir+" "+test.Name)
		}
	}
	return names
}

func TestEveryTestIsRun(t *testing.T) {
	for _, name := range neverRun(findTests(t, os.DirFS(top(t)))) {
		if !slices.Contains(runByHand, name) {
			t.Errorf("neither .ci/run nor make release-check runs %s: correct its name or build "+
				"constraint, or select it in test/support/testplan", name)
		}
	}
}

func TestForgottenTestsAreDetected(t *testing.T) {
	for _, tt := range []struct{ file, constraint, name string }{
		{"zone/a_test.go", "slow", "TestA"},
		{"zone/a_test.go", "race", "TestInAPackageThatIsNotRaced"},
		{"edge/a_test.go", "race", "TestNoRaceA"},
		{"zone/a_windows_test.go", "!race", "TestA"},
		{"zone/a_integration_test.go", "integration", "TestWithoutThePrefix"},
		{"zone/a_integration_test.go", "integration && allreleases", "TestIntegrationA"},
		{"test/e2e/a_integration_test.go", "integration && interop", "TestIntegrationA"},
		{"test/e2e/dist_test.go", "dist", "TestChart"},
	} {
		source := "//go:build " + tt.constraint + "\n\npackage a\nfunc " + tt.name + "() {}"
		tests := findTests(t, fstest.MapFS{tt.file: {Data: []byte(source)}})
		if len(neverRun(tests)) != 1 {
			t.Errorf("%v is not reported", tt)
		}
	}
}

func TestMakeTargetsRunTheirSuites(t *testing.T) {
	makefile, err := os.ReadFile(path.Join(top(t), "Makefile"))
	if err != nil {
		t.Fatal(err)
	}
	for target := range testplan.Suites {
		recipe := regexp.MustCompile(`\n` + target + `:.*\n(\t.*\n)*\t.*\$\(SUITE\) .*\$@`)
		if !recipe.Match(makefile) {
			t.Errorf("make %s does not run $(SUITE) $@", target)
		}
	}
}

func TestEveryVariantHasAWrapper(t *testing.T) {
	repository := os.DirFS(top(t))
	for _, test := range findTests(t, repository) {
		if !test.Variant || !test.Wrapped {
			continue
		}
		file := path.Join(test.Dir, testplan.WrappersFile)
		wrappers, err := fs.ReadFile(repository, file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(wrappers), "\t"+test.Name+"(t)\n") {
			t.Errorf("%s uses package suite, so %s needs a wrapper that calls it", test.Name, file)
		}
	}
}

func TestVariantsAreDetected(t *testing.T) {
	repository := fstest.MapFS{
		"a/helpers_test.go": {Data: []byte(`package a
			var table = suite.Pick(1, 2)
			func helper() { helper(); _ = table }
			func (w world) open() { helper() }
			func TestMain() { helper() }
			func TestSameFile() { helper() }`)},
		"a/a_test.go": {Data: []byte(`package a
			func TestDirect() { _ = suite.Integration }
			func TestHelper() { run(helper) }
			func TestMethod() { newWorld().open() }
			func TestMoreSeeds() { testing.Short() }
			func TestIntegrationOnly() {}
			func TestPlain() { open() }
			func TestShadowed() { table := 1; _ = table }`)},
	}
	var got []string
	for _, run := range testplan.Select(findTests(t, repository), testplan.Suites["test-integration"]) {
		got = append(got, run.Name)
	}
	want := []string{"TestDirect", "TestHelper", "TestMethod", "TestMoreSeeds", "TestIntegrationOnly", "TestSameFile"}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// One test inside a package makes Go compile it again, with every test helper that imports it.
func TestLargePackagesHaveOnlyExternalTests(t *testing.T) {
	large := []string{"cmd/gdn/console", "cmd/gdn/host/controlhost"}
	external := regexp.MustCompile(`(?m)^package \w+_test$`)
	files(t, func(rel string, body []byte) {
		dir := path.Dir(rel)
		if slices.Contains(large, dir) && strings.HasSuffix(rel, "_test.go") && !external.Match(body) {
			t.Errorf("%s must be in package %s_test", rel, path.Base(dir))
		}
	})
}
