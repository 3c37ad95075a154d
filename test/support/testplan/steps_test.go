package testplan

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestLandingRunsWhatAChangeConcerns(t *testing.T) {
	tests, err := Find(os.DirFS("../../.."))
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ path, steps, runs, omits string }{
		{"zone/zone.go", "core", "TestIntegrationGoAPI", "integration controlplane/store "},
		{"controlplane/store/tx.go", "core postgres", "integration controlplane/store ^TestDurability$", "integration controlplane ^TestNoRaceHistories$"},
		{"barrier/step.go", "core barrier race", "TestIntegrationTimedCoordinatorsDie", "race barrier/remote "},
		{"bridge/topic/topic.go", "core bridge", "integration test/delivery ", "integration test/e2e "},
		{"edge/cache/cache.go", "core edge race", "race edge/cache ", "integration edge/web "},
		{"edge/dns/testdata/a/b", "core edge race", "integration edge/dns ", "race edge/cache "},
		{console + "/dns.templ", "core browser", "TestIntegrationBrowser", "TestIntegrationLinkWorksOnce"},
		{"api/client/types.go", "core provider race", "TestIntegrationLifecycle", "race controlplane/api "},
		{fleets + "/verdict_sync_test.go", "core provider race", "TestIntegrationOpenTofuGivesTheSameVerdict", "TestIntegrationRollouts"},
		{"docs/guide/dns.md", "core manual", `TellTheTruth$/^((dns\.md)`, "TestIntegrationScripts"},
		{"docs/operations/incidents.md", "core manual", "TestIntegrationIncidentProcedures", "TestIntegrationGuide"},
		{cli + "/publishcmd/apply.go", "core manual", "TestIntegrationScripts", "IntegrationDocumentsTellTheTruth$\n"},
		{"test/e2e/alias_integration_test.go", "core", "TestIntegrationAliasOutlives", "TestIntegrationDrills"},
		{"go.mod", "core postgres barrier bridge browser edge provider manual race", "IntegrationDocumentsTellTheTruth$\n", "test/failpoint"},
	} {
		var steps []string
		var runs strings.Builder
		for _, step := range Landing(NewChange([]string{tt.path}, tests)) {
			if !step.Concerned {
				continue
			}
			steps = append(steps, step.Name)
			for _, run := range step.Runs(tests) {
				runs.WriteString(run.String() + "\n")
			}
		}
		if got := strings.Join(steps, " "); got != tt.steps {
			t.Errorf("%s: got steps %q, want %q", tt.path, got, tt.steps)
		}
		if !strings.Contains(runs.String(), tt.runs) || strings.Contains(runs.String(), tt.omits) {
			t.Errorf("%s must run %q, and not %q", tt.path, tt.runs, tt.omits)
		}
	}
}

func TestReleaseCheckUsesTheNewestGo(t *testing.T) {
	tests, err := Find(os.DirFS("../../.."))
	if err != nil {
		t.Fatal(err)
	}
	var runs []Run
	for _, step := range Release() {
		if step.Name == "test-newest-go" {
			runs = step.Runs(tests)
		}
	}
	for _, name := range []string{"TestQuickStart", "TestUnprocessedRequestIsRetried", "TestIdleConnectionsAreBounded"} {
		if !slices.ContainsFunc(runs, func(r Run) bool { return r.Name == name }) {
			t.Errorf("the step does not run %s", name)
		}
	}
}

func TestBatchesNameTestsOnlyForPartsOfPackages(t *testing.T) {
	tests := []Test{
		{Dir: "test/e2e", File: "a_test.go", Name: "TestProcess"},
		{Dir: "zone", File: "a_test.go", Name: "TestA"},
		{Dir: "zone", File: "a_test.go", Name: "TestIntegrationA"},
		{Dir: "seal", File: "a_test.go", Name: "TestB"},
		{Dir: "seal", File: "a_test.go", Name: "TestLeftOut"},
		{Dir: ProviderModule + "/internal/source", File: "a_test.go", Name: "TestC"},
	}
	runs := Select(tests, []Selection{plain.of(everything.except(named("LeftOut")))})
	var got []string
	for _, b := range Batches(runs, tests) {
		got = append(got, b.Filter()+" "+strings.Join(b.Packages(), " "))
	}
	want := []string{
		"-skip=^TestIntegration ./zone/", "-run=^TestB$ ./seal/",
		"-skip=^TestIntegration ./internal/source/", "-run=^TestProcess$ ./test/e2e/",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
