#!/usr/bin/env bash
# Runs test suites with "go test", in the given order. See docs/internals/testing.md.
#
# Usage: [PKG=PATTERN] [COUNT=N] [STALL=SECONDS] test.sh SUITE...
# Suites: quick, unit, process, integration and race. The other suite_ functions are parts of these,
# which .ci/run schedules.
set -euo pipefail
cd "$(dirname "$0")/.."

# Each set of packages is a regular expression for their directories.

# Packages whose tests have real deadlines. They run after the others, at most two at a time.
realtime='test/.*|examples|cmd/gdn/internal/cli'

# Packages that are too slow to build or run for the quick suite. CI tests those in raced_only with
# the race detector alone, because a race build has the same code.
raced_only='api|internal/controlplane|bridge/(mqtt|nats|run)'
slow="$raced_only|cmd/.*|internal/testing/testnats"

# The only process test of the quick suite, in test/e2e. It checks the real binary.
quick_start='^TestQuickStart$'

# Packages that run all their tests in the integration suite, and none in "make test-all".
integration_only='test/(compat|delivery)'

# The slowest packages of the integration suite. They start first, so that they do not run alone at
# the end.
slowest='cmd/gdn/internal/console|internal/controlplane'

# Packages that are tested with the race detector.
raced="$raced_only|node|edge(/.*)?|api/.*|internal/controlplane/.*"
raced+='|barrier(/memory|/remote|/slotfile)?'
raced+='|bridge/(host|lease|route|session|webhook)|internal/sys/(durable|socket|watch)'
raced+='|cmd/gdn/internal/host(/bridgehost|/controlhost|/edgehost)?'

# The detector makes the simulated fleets several times slower, so it sees only those of their tests
# in which several things happen at once. The unit suite runs them all.
fleets=cmd/gdn/internal/fleettest
raced_fleet_tests='Beside|Concurrent|Together'
raced+="|$fleets"

read -ra patterns <<<"${PKG:-./...}"
module=$(go list -m)
fast_tmp=(env "TMPDIR=$(hack/tmpdir.sh)")

# The compiler is faster with more memory. The environment also reaches the builds that tests start.
GOFLAGS="'-toolexec=env GOGC=400' $(go env GOFLAGS)"
export GOFLAGS

# Many tests wait for a server, so run more of them at once than a small machine has cores.
# "make lint" runs vet.
gotest=("${fast_tmp[@]}" go test -p 4 -parallel 8 -vet=off -timeout 15m)

# Go's cache does not see the inputs of the programs that a test builds or starts, hence -count=1.
process_test=("${gotest[@]}" -short -count=1 -p 2)

# Without COUNT, Go reuses the results of unchanged packages.
short=("${gotest[@]}" -short)
if [[ ${COUNT:-} ]]; then
	short+=(-count "$COUNT" -timeout "$((15 * COUNT))m")
fi
if [[ ${STALL:-} ]]; then
	# A suspended package leaves the CPU to others, so more of them run at once.
	short+=(-p 12 -exec "'$PWD/hack/stall.sh' $STALL")
fi

# SQLite's translated C code, with its C library and allocator, is slow to instrument and works on
# memory that the race detector does not track. The Go driver around it is still instrumented.
race_flags=(-race -gcflags=modernc.org/{sqlite/lib,libc/...,memory}=-race=false)

# packages prints the directories in PKG, only and except filter them, and run passes them to a
# command unless there are none.
packages() { go list "$@" "${patterns[@]}" | sed "s,^$module/,./,"; }
only() { awk -v set="^[.]/($1)\$" '$1 ~ set'; }
except() { awk -v set="^[.]/($1)\$" '$1 !~ set'; }
run() { xargs -r "$@"; }

# with_tests_containing keeps the directories in which a test file contains the given text.
with_tests_containing() {
	local dir
	while read -r dir; do
		if grep -qsF "$1" "$dir"/*_test.go; then
			echo "$dir"
		fi
	done
}

# The Terraform provider is a module of its own, so no pattern matches it.
in_provider() {
	if [[ ${patterns[*]} == ./... ]]; then
		(cd terraform-provider-guardyn && "$@")
	fi
}

suite_unit() {
	packages | except "$realtime" | run "${short[@]}"
	in_provider "${short[@]}" ./...
}

# "make builds" runs test/builds, which keeps every core busy.
suite_process() {
	packages | only "$realtime" | except "$integration_only|test/builds" |
		run "${process_test[@]}" "$@"
}

suite_quick() {
	packages | except "$realtime|$slow" | run env GUARDYN_TEST_QUICK=1 "${short[@]}"
	packages | only test/e2e | run "${process_test[@]}" -run "$quick_start"
	cat <<-'END'

		The quick tests passed. "make test-all" also runs:
		  ./cmd/... (commands, console, hosts and simulated fleets), ./api and ./internal/controlplane
		  ./bridge/mqtt, ./bridge/nats and ./bridge/run
		  ./examples, ./test/archtest, the rest of ./test/e2e, and the Terraform provider
		  five times as many seeds in the simulations of rollouts and trials
		For all tests of one package, run for example "make test PKG=./api".
	END
}

# What the quick and race suites leave of the unit suite.
suite_remaining_unit() {
	{
		packages | only "$slow"
		packages | except "$slow" | with_tests_containing testing/testseeds
	} | except "$realtime|$raced_only" | run "${short[@]}"
	packages | only "$raced_only" | with_tests_containing 'func TestNoRace' |
		run "${short[@]}" -run '^TestNoRace'
	in_provider "${short[@]}" ./...
}

# What the quick suite leaves of the process suite.
suite_remaining_process() { suite_process -skip "$quick_start"; }

suite_race() {
	hack/need.sh gcc
	local racetest=(env CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 "${short[@]}" "${race_flags[@]}")
	racetest+=(-skip '^TestNoRace')
	packages | only "$raced" | except 'cmd/.*' | run "${racetest[@]}"
	# Hosts and fleets keep every core busy, so they run after the rest.
	packages | only "$raced" | only 'cmd/.*' | except "$fleets" | run "${racetest[@]}"
	packages | only "$fleets" | run "${racetest[@]}" -run "$raced_fleet_tests"
}

# Compiles what the race suite needs, without linking or running it.
suite_race_build() {
	packages | only "$raced" |
		run env CGO_ENABLED=1 GOGC=400 GOMEMLIMIT=3GiB \
			go list -export -test -deps "${race_flags[@]}" >/dev/null
}

# integration_packages prints the packages of the integration suite. Each is followed by "all" if
# all its tests run, or by "named" if only those named TestIntegration... run. See package suite.
integration_packages() {
	local format='{{.ImportPath}} {{.TestGoFiles}}{{.XTestGoFiles}} {{.TestImports}}{{.XTestImports}}'
	packages -tags integration -f "$format" | awk -v whole="^[.]/($integration_only)\$" '
		$1 ~ whole                          { print $1, "all"; next }
		/[[ ]variants_integration_test\.go/ { print $1, "named"; next }
		/ .*internal\/testing\/suite[] ]/   { print $1, "all"; next }
		/_integration_test\.go/             { print $1, "named" }'
}

# all and named print the packages of each kind.
all() { awk '$2 == "all" { print $1 }' <<<"$selected"; }
named() { awk '$2 == "named" { print $1 }' <<<"$selected"; }

# integrate tests the packages on its input against one PostgreSQL cluster. Each package starts its
# own DynamoDB Local, so that one's load cannot time out another's requests.
integrate() {
	run "${fast_tmp[@]}" go run -tags integration ./internal/testing/testpg/with-postgres \
		"${gotest[@]}" -tags integration -count=1 "$@"
}

# together runs two functions at once, and fails if either fails. Unlike a background job, a
# pipeline does not ignore Ctrl-C.
together() { "$1" >&2 | "$2"; }

# slowest_first prints the output of all or named, with the slowest packages first.
slowest_first() {
	"$1" | only "$slowest"
	"$1" | except "$slowest"
}

whole_packages() { slowest_first all | except "$realtime" | integrate -p 2; }
named_tests() { slowest_first named | except "$realtime" | integrate -p 2 -run '^TestIntegration'; }

busy_processes() {
	named | only test/e2e | integrate -run '^TestIntegration' -skip '^TestIntegrationTimed'
	all | only test/compat | integrate
}

waiting_processes() {
	named | only "$realtime" | except test/e2e | integrate -p 1 -run '^TestIntegration'
	all | only "$realtime" | except test/compat | integrate -p 1
	in_provider ../hack/need.sh tofu
	in_provider "${gotest[@]}" -tags integration -short -count=1 -run 'Lifecycle|Harm' ./acceptance
}

# prepare_integration selects the packages, and installs the programs that their tests need.
prepare_integration() {
	selected=$(integration_packages)
	if [[ ! $selected ]]; then
		echo "${patterns[*]} has no integration tests; run make test instead" >&2
		return 1
	fi
	hack/need.sh apache2 bind9-utils certbot chromium clang curl dig docker-registry git gitweb \
		gtlsclient gunicorn h2load ip java knot ldnsutils lego minio mosquitto mosquitto_pub named nginx \
		npm nsd openssl pgbouncer php-fpm postgresql skopeo unbound
}

suite_integration_packages() {
	prepare_integration
	together whole_packages named_tests
}

# One package that needs much CPU runs beside one that mostly waits.
suite_integration_processes() {
	prepare_integration
	together busy_processes waiting_processes
}

# These tests mostly wait for real leases and confirm windows. A busy CPU can make them miss a
# deadline, so they start together and nothing of the same priority runs beside them.
suite_integration_timed() {
	prepare_integration
	named | only test/e2e | integrate -run '^TestIntegrationTimed'
}

suite_integration() {
	suite_integration_packages
	suite_integration_processes
	suite_integration_timed
}

for suite; do
	"suite_$suite"
done
