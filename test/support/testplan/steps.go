package testplan

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// A Step is a part of CI that can run alone.
type Step struct {
	Name string
	// Make has the make targets that run before Tests.
	Make []string
	// Idle has make targets without deadlines. They use the CPU time that tests leave.
	Idle  []string
	Tests []Selection
	// Concerned is whether the change calls for the step.
	Concerned bool
}

// Landing returns the steps of .ci/run, with the tests that they run for a change.
func Landing(c Change) []Step {
	const (
		sql     = store + "|internal/sys/sqlconn|test/support/testpg"
		barrier = "barrier|test/support/testdynamo"
		bridge  = "bridge|" + hosts + "/bridgehost|test/delivery|test/support/testmosquitto"
		// Each new effect adds a row to the table of verdicts.
		verdicts = fleets + `/verdict\w*\.go|test/support/testtofu`
	)
	return []Step{{
		Name: "core", Concerned: true, Make: []string{"test"}, Idle: []string{"analyse"},
		Tests: []Selection{
			plain.of(anyOf(afterQuick.except(in("barrier/sim")), otherBuilds.and(named("OtherPlatforms")))),
			integration.of(anyOf(compatCore, in("tools/ci"), c.editedFile)),
			acceptance.of(c.editedFile),
		},
	}, {
		Name: "postgres", Concerned: c.touches(sql),
		Tests: []Selection{integration.of(anyOf(under(sql), bothDatabases))},
	}, {
		Name: "barrier", Concerned: c.touches(barrier), Make: []string{"covered"},
		Tests: []Selection{
			plain.of(in("barrier/sim")),
			integration.of(anyOf(under(barrier), named("TimedCoordinatorsDie"))),
		},
	}, {
		Name: "bridge", Concerned: c.touches(bridge),
		Tests: []Selection{integration.of(under(bridge))},
	}, {
		Name: "browser", Concerned: c.touches(console + `/(.*\.templ|.*_templ\.go|static|browser)`),
		Tests: []Selection{integration.of(in(console).except(wrapper))},
	}, {
		Name: "edge", Concerned: c.touches("edge"),
		Tests: []Selection{integration.of(under("edge").and(c.editedPackage))},
	}, {
		Name: "provider", Concerned: c.touches(ProviderModule + "|api/client|" + verdicts),
		Tests: []Selection{providerTests, integration.of(in(fleets).and(named("OpenTofu")))},
	}, {
		Name: "manual", Concerned: c.touches(`README\.md|docs/.*\.md|examples|` + cli),
		Tests: manualTests(c),
	}, {
		Name: "race", Concerned: c.outside(store).touches("(" + racedPackages + `)/([^/]+\.go|testdata)`),
		Tests: []Selection{race.of(racedInLanding.and(c.editedPackage))},
	}}
}

// Release returns the steps of "make release-check": every step of a landing, and then the rest.
func Release() []Step {
	steps := Landing(Change{Everything: true})
	rest := everything.except(in("test/compat")) // "make compat" has those
	for _, step := range steps {
		for _, s := range step.Tests {
			if s.mode == integration {
				rest = rest.except(s.picks)
			}
		}
	}
	steps = append(steps,
		Step{Name: "integration", Tests: []Selection{integration.of(rest.except(timed))}},
		Step{Name: "timed", Tests: []Selection{integration.of(rest.and(timed))}},
		Step{Name: "race-rest", Tests: []Selection{race.of(raced.except(racedInLanding))}},
	)
	for _, target := range []string{"builds", "test-newest-go", "compat", "test-dist", "test-host", "test-pods", "test-provider", "test-alerts", "interop"} {
		steps = append(steps, Step{Name: target, Make: []string{target}})
	}
	return append(steps, Step{Name: "drills", Make: []string{"drills-simulated"}})
}

// Runs returns all that the step runs, including the tests of its make targets.
func (s Step) Runs(tests []Test) []Run {
	var selections []Selection
	for _, target := range s.Make {
		selections = append(selections, Suites[target]...)
	}
	return Select(tests, append(selections, s.Tests...))
}

// manualTests selects the examples of the changed pages, and the tests that read those pages.
func manualTests(c Change) []Selection {
	examples := integration.of(in(cli).and(named("DocumentsTellTheTruth")))
	readers := filter(c.editedPage).except(examples.picks)
	selections := []Selection{integration.of(readers), acceptance.of(readers)}

	var pages []string
	for _, file := range c.Paths {
		if path.Ext(file) == ".md" {
			pages = append(pages, regexp.QuoteMeta(path.Base(file)))
		}
	}
	if c.touches(cli) {
		pages = append(pages, `README\.md`, `quick-start\.md`)
		selections = append(selections, integration.of(cliScripts))
	}
	if c.touches("examples") {
		selections = append(selections, integration.of(under("examples")))
	}
	if c.touches(`examples/deploy\.sh`) {
		selections = append(selections, integration.of(named("DeployScript")))
	}
	// Any page can use the example files, and the example zone in the index.
	if !c.touches(`examples|docs/README\.md`) {
		slices.Sort(pages)
		// Go numbers the subtests of pages with the same name, as in dns.md#01.
		examples.subtests = "(" + strings.Join(slices.Compact(pages), "|") + `)(#\d+)?`
	}
	return append(selections, examples)
}
