package testplan

import "path"

// ProviderModule is the directory of the second Go module.
const ProviderModule = "terraform-provider-guardyn"

const (
	cli     = "cmd/gdn/cli"
	console = "cmd/gdn/console"
	fleets  = "test/fleettest"
	store   = "controlplane/store"
	hosts   = "cmd/gdn/host"

	racedPackages = "node|(api|edge|controlplane)(/.*)?|barrier(/memory|/remote|/slotfile)?|" +
		"bridge/(host|lease|mqtt|nats|route|run|session|webhook)|internal/sys/(durable|socket|watch)|" +
		hosts + "(/bridgehost|/controlhost|/edgehost)?|" + fleets
)

var (
	// These tests have real deadlines.
	processes = in("test/.*|examples|" + cli + "(/.*)?").except(under("test/support|" + fleets))
	// These wait for real leases and confirm windows, which a busy CPU can make them miss.
	timed = named("^TestIntegrationTimed")
	// These packages are too slow to build or run for "make test".
	slow = in("controlplane(/api)?|bridge/(mqtt|nats|run)|cmd/.*|" + fleets + "(/.*)?|test/support/testnats")

	otherBuilds = in("test/builds")
	quickStart  = in("test/e2e").and(named("^TestQuickStart$"))
	quickTests  = anyOf(quickStart, everything.except(processes, slow, under(ProviderModule)))
	// afterQuick has the tests that "make test" leaves out, or runs with fewer seeds.
	afterQuick = anyOf(everything.except(quickTests, otherBuilds), seeded)

	// The origin client depends on details of Go's resolver and HTTP/2 client. Most of its tests need a node.
	originClient = in("edge/http/originclient|edge/web|edge/originaddr")

	// The race detector makes the largest packages several times slower. It sees only the concurrent
	// tests of the fleets, and in a landing also only those of the API, the control plane and the hosts.
	concurrentByName = named("Beside|Concurrent|Together")
	raced            = in(racedPackages).except(under(store), in(fleets).except(concurrentByName))
	slowToRace       = anyOf(in("api|controlplane(/api)?"), under(hosts))
	racedInLanding   = raced.except(slowToRace.except(concurrentByName, startsGoroutines))

	cliScripts    = in(cli).and(named("^TestIntegration(Scripts|Alone)$"))
	bothDatabases = anyOf(unwrappedVariant, wrapper).except(cliScripts, under(hosts+"/bridgehost"))

	// This part of "make compat" needs no binary but those of the working tree and the last release.
	compatCore = in("test/compat").and(named(
		"GoAPI|ReleasedPrograms|ExitAndErrorCodes|SQLite|Postgres|DynamoDB|MixedVersions"))
)

func seeded(t Test) bool           { return t.seeded }
func startsGoroutines(t Test) bool { return t.concurrent }
func wrapper(t Test) bool          { return path.Base(t.File) == WrappersFile }

// Suites has the tests of each make target.
var Suites = map[string][]Selection{
	"test":             {quick.of(quickTests)},
	"test-all":         {plain.of(everything.except(otherBuilds))},
	"test-unit":        {plain.of(everything.except(processes))},
	"test-process":     {plain.of(processes.except(otherBuilds))},
	"test-integration": {integration.of(everything), providerTests},
	"test-provider":    {acceptance.of(everything)},
	"test-dist":        {dist.of(everything)},
	"test-host":        {guest.of(everything)},
	"test-pods":        {pods.of(everything)},
	"test-newest-go":   {quick.of(quickTests.except(originClient)), plain.of(originClient)},
	"race":             {race.of(raced)},
	"builds":           {plain.of(otherBuilds)},
	"compat":           {allReleases.of(everything)},
	"interop":          {interop.of(everything)},
}

var providerTests = shortAcceptance.of(named("Lifecycle|Harm|Warnings|Pause|EmptyLimit|WithoutItsRules"))
