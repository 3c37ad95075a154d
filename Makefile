# Requires Go 1.26. Targets install any other programs that they need.
# See docs/internals/testing.md for the test targets.

STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
TEMPL       := github.com/a-h/templ/cmd/templ@v0.3.1118
GOFUMPT     := mvdan.cc/gofumpt@v0.12.0
GOVULNCHECK := golang.org/x/vuln/cmd/govulncheck@v1.9.0
NFPM        := github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0

# With -trimpath, checkouts in different directories share the build, vet and staticcheck caches.
# The environment passes it on to the builds that tests start.
override GOFLAGS := -trimpath $(filter-out -trimpath,$(or $(GOFLAGS),$(shell go env GOFLAGS)))
export GOFLAGS

# Packages to test.
PKG ?= ./...

# Packages whose tests run real processes or servers against real deadlines, longest first.
# They run after all other packages, two at a time.
PROCESS := test/e2e cmd/gdn/internal/cli test/failpoint examples

# Tests in test/e2e that mostly wait for real leases and confirm windows. A busy CPU can make them
# miss a deadline, so they start together and nothing else runs beside them.
TIMED := ^TestIntegration(Coordinated|CoordinatorsDie|BridgeAway|BridgeDeaths|DNSSEC)$$

# Process packages that run only in the integration suite, with all their tests.
WHOLE := test/compat test/delivery

# Process packages that need the most CPU. They never run at the same time.
BUSY := ./test/e2e ./test/compat

# Packages that take longest. They start first, so that their waits overlap with other work.
FIRST := barrier/dynamo cmd/gdn/internal/console cmd/gdn/internal/fleettest internal/controlplane api barrier/sqlstore bridge/run \
	edge/web bridge/nats

# Slow packages that share state between goroutines and have the same code in a race build. CI runs
# each of their tests once, with the race detector if possible.
RACE_ONCE := node internal/controlplane api barrier/remote bridge/host bridge/mqtt bridge/nats bridge/run edge/probe \
	edge/function edge/simulator
FLEETS    := cmd/gdn/internal/fleettest
HOSTS     := ./cmd/gdn/internal/host $(addprefix ./cmd/gdn/internal/host/,bridgehost controlhost edgehost)

# Packages that are tested with the race detector, in addition to the simulated fleets.
RACE ?= ./edge/web $(RACE_ONCE:%=./%) ./edge/... ./api/... ./internal/sys/watch \
	$(addprefix ./internal/controlplane/,access authority change dnsupdate edit fleet internal/edits live model publish) \
	./internal/sys/durable ./internal/sys/socket ./barrier ./barrier/slotfile ./barrier/memory \
	./bridge/lease ./bridge/route ./bridge/session ./bridge/webhook

CONSOLE := ./cmd/gdn/internal/console

# The Terraform provider is a module of its own, so ./... does not match it. Its tests run only if PKG
# is the default.
PROVIDER    := terraform-provider-guardyn
in_provider  = $(if $(filter ./...,$(PKG)),cd $(PROVIDER) && $(1))

SOAK ?= 10m
SIM  ?= 1000000

# Many tests wait for a server, so run more of them at once than a small machine has cores. The lint
# target runs vet.
GOTEST := go test -toolexec '"$(CURDIR)/hack/toolexec.sh"' -p 4 -parallel 8 -vet=off -timeout 15m

# These functions divide a list of package directories. The builds target tests test/builds.
dirs     = $(patsubst $(shell go list -m)/%,./%,$(or $(shell go list $(1) $(PKG)),$(error no packages)))
among    = $(foreach d,$(1:%=./%),$(filter $(d),$(2)))
serial   = $(call among,$(PROCESS),$(1))
parallel = $(call among,$(FIRST),$(1)) $(filter-out $(addprefix ./,$(FIRST) $(PROCESS) $(WHOLE) test/builds),$(1))

# $(call each,COMMAND,DIRS) is a command that does nothing if DIRS is empty.
each = $(if $(strip $(2)),$(1) $(strip $(2)))

# Command prefixes: put temporary files in memory; let compilers and analysers use more memory to
# save time; start one PostgreSQL cluster or one DynamoDB Local for the whole command.
FAST_TMP      := TMPDIR="$$("$(CURDIR)/hack/tmpdir.sh")"
FAST_TOOLS    := GOGC=400 GOMEMLIMIT=3GiB
WITH_POSTGRES := go run -tags integration ./internal/testing/testpg/with-postgres
WITH_DYNAMO   := go run -tags integration ./internal/testing/testdynamo/with-dynamo

.DEFAULT_GOAL := help
.PHONY: help build dist test-dist demo demo-bridge test test-unit test-process test-integration \
	busy-processes waiting-processes compat api compat-fixtures interop \
	check analyse fmt lint builds covered race race-build vuln bench bench-peers drills soak sim docs clean \
	generate generated screenshots bench-console provider test-provider bench-provider

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-17s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

build: ## build bin/gdn
	go build -o bin/gdn ./cmd/gdn

provider: ## build the Terraform provider into the mirror bin/terraform-mirror
	VERSION='$(VERSION)' hack/provider.sh bin/terraform-mirror "$$(go env GOOS)/$$(go env GOARCH)"

dist: ## build release archives and packages in dist/ (TARGETS="linux/amd64 ...", VERSION=v1.2.3)
	NFPM='$(NFPM)' VERSION='$(VERSION)' hack/dist.sh $(TARGETS)

test-dist: ## serve a site from the deb, go install, the container image and the Helm chart
	@hack/need.sh git kubernetes postgresql skopeo systemd-analyze
	$(MAKE) dist TARGETS=linux/$$(go env GOARCH)
	$(WITH_POSTGRES) $(GOTEST) -count=1 -tags dist,integration -run TestDist ./test/e2e
	GUARDYN_TEST_MIRROR="$(CURDIR)/dist/terraform-mirror" $(MAKE) test-provider

test-provider: ## run all acceptance tests of the Terraform provider with OpenTofu
	@hack/need.sh tofu
	cd $(PROVIDER) && $(FAST_TMP) $(GOTEST) -count=1 -tags integration ./acceptance

demo: build ## run a local fleet until Ctrl-C (CHECK=1: verify the output and exit)
	@hack/need.sh curl dig
	@CHECK='$(CHECK)' examples/demo.sh bin/gdn

demo-bridge: build ## run a three-member bridge until Ctrl-C (CHECK=1: verify the output and exit)
	@CHECK='$(CHECK)' examples/demo-bridge.sh bin/gdn

test: ## run the tests that need only Go (PKG=./store: one package)
	@$(MAKE) --no-print-directory test-unit
	@$(MAKE) --no-print-directory test-process

# Without COUNT, Go reuses the results of unchanged packages.
REPEAT = $(if $(COUNT),-count=$(COUNT) -timeout $$((15 * $(COUNT)))m)

# A suspended package leaves the CPU to others, so more of them run at once.
STALLED = $(if $(STALL),-p 12 -exec '"$(CURDIR)/hack/stall.sh" $(STALL)')

UNIT = $(FAST_TMP) $(GOTEST) -short $(REPEAT) $(STALLED)

# RACED=1 means that "make race" runs too. Of the raced packages, only the tests that it skips remain.
raced = $(if $(RACED),$(call among,$(RACE_ONCE) $(FLEETS),$(call dirs)))

test-unit: ## run the unit and simulated tests (COUNT=20: twenty times; STALL=1: with pauses of 1 s)
	@$(call each,$(UNIT),$(filter-out $(raced),$(call parallel,$(call dirs))))
	@$(call each,$(UNIT) -run '$(NO_RACE)',$(raced))
	@$(call in_provider,$(UNIT) ./...)

test-process: ## run the tests with real processes that need only Go
	@$(call each,$(FAST_TMP) $(GOTEST) -short -count=1 -p 2,$(call serial,$(call dirs)))

# Each package starts its own DynamoDB Local, so that one's load cannot time out another's requests.
INTEGRATION = $(FAST_TMP) $(WITH_POSTGRES) $(GOTEST) -tags integration -exec '"$(CURDIR)/bin/testselect" exec'
selected    = $(or $(shell bin/testselect packages $(call dirs,-tags integration)),$(error no tests to run))

test-integration: bin/testselect ## run the tests that need other programs, and install those that are missing
	@hack/need.sh apache2 bind9-utils certbot chromium clang curl dig docker-registry git gitweb gtlsclient gunicorn h2load ip java knot \
		ldnsutils lego minio mosquitto nginx npm nsd openssl pgbouncer php-fpm postgresql skopeo unbound
	@$(call each,$(INTEGRATION),$(call parallel,$(selected)))
	@$(call each,$(INTEGRATION) -run '$(TIMED)',$(filter ./test/e2e,$(selected)))
	@$(MAKE) --no-print-directory -j 2 busy-processes waiting-processes

# The other process packages run two at a time: one that needs much CPU, and one that mostly waits.
processes = $(call each,$(INTEGRATION) -p 1 -skip '$(TIMED)',$(call serial,$(1)))
whole     = $(call each,$(FAST_TMP) $(WITH_POSTGRES) $(GOTEST) -count=1 -p 1 -tags integration,$(call among,$(WHOLE),$(1)))

busy-processes:
	@$(call processes,$(filter $(BUSY),$(selected)))
	@$(call whole,$(filter $(BUSY),$(selected)))

waiting-processes:
	@$(call processes,$(filter-out $(BUSY),$(selected)))
	@$(call whole,$(filter-out $(BUSY),$(selected)))
	@$(call in_provider,../hack/need.sh tofu && $(FAST_TMP) $(GOTEST) -short -count=1 -tags integration -run 'Lifecycle|Harm' ./acceptance)

compat: ## check interfaces, stored data and mixed fleets against every release
	@hack/need.sh git ip java npm postgresql
	$(WITH_POSTGRES) $(WITH_DYNAMO) $(GOTEST) -count=1 -tags integration,allreleases ./test/compat

api: ## accept changes to the exported Go API
	go test -count=1 -tags integration -run TestIntegrationAPIList ./test/compat -update-api

compat-fixtures: ## regenerate the compatibility fixtures with the released builds
	@hack/need.sh git java npm postgresql
	$(WITH_POSTGRES) $(WITH_DYNAMO) $(GOTEST) -count=1 -tags integration,fixtures -run TestGenerate ./test/compat

interop: ## compare a node's answers to 5,000 DNS queries with those of Knot and NSD
	@hack/need.sh knot nsd
	go test -tags integration -count=1 -run TestIntegrationInterop -v ./test/e2e

check: analyse builds covered race ## run gofumpt, vet, staticcheck, and the build, coverage, race and vulnerability checks

analyse: fmt generated lint vuln

fmt: bin/gofumpt
	@bad=$$(bin/gofumpt -l . ); [ -z "$$bad" ] || { echo "not formatted (run bin/gofumpt -w):"; echo "$$bad"; exit 1; }

# These tags exclude no test file, so one pass covers both suites. Vet reports nothing for a package
# that it has cached as a dependency, so a flag with its default value selects separate cache entries.
lint: bin/staticcheck
	$(FAST_TOOLS) go vet -unusedresult.stringmethods=Error,String -tags integration,fixtures,dist ./...
	go vet -tags integration,allreleases ./test/compat
	go vet -tags failpoint ./internal/sys/failpoint ./internal/testing/suite
	$(FAST_TOOLS) bin/staticcheck -tags integration,fixtures,dist ./...
	cd $(PROVIDER) && $(FAST_TOOLS) go vet -unusedresult.stringmethods=Error,String -tags integration,fixtures,dist ./...
	cd $(PROVIDER) && $(FAST_TOOLS) ../bin/staticcheck -tags integration,fixtures,dist ./...

builds:
	$(FAST_TMP) $(GOTEST) -count=1 ./test/builds

# Tests must cover every statement of the rollout protocol.
covered:
	@hack/covered.sh

# The race detector makes these tests very slow. They check large inputs without concurrent callers,
# or kill the process that does the work.
NO_RACE := ImportIsBounded Scan RememberedPurgesAreBounded MemoryIsAccounted PurgeOfMany TheLargestFit \
	LongReasonsAreCutAlike KilledInARollout KilledAtEveryEvent FlippedBitInStateIsDamage \
	OnlySelectedZonesChange HarmlessBakes OneClientCausesNoHarm OneClientDilutesTheBaseline
NO_RACE := ^Test($(subst $() ,|,$(NO_RACE)))$$

# SQLite's translated C code, with its C library and allocator, is slow to instrument and works on
# memory that the race detector does not track. The Go driver around it is still instrumented.
RACE_FLAGS := -race $(patsubst %,-gcflags=modernc.org/%=-race=false,sqlite/lib libc/... memory)
RACETEST   := CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 $(FAST_TMP) $(GOTEST) $(RACE_FLAGS) -short -skip '$(NO_RACE)'

# The simulated fleets keep every core busy, so they run after the rest.
race:
	@hack/need.sh gcc
	$(RACETEST) $(RACE)
	$(RACETEST) ./$(FLEETS) $(HOSTS)

# Compiles what the race target needs, without linking or running it.
race-build:
	CGO_ENABLED=1 $(FAST_TOOLS) go list -export -test -deps $(RACE_FLAGS) $(RACE) ./$(FLEETS) $(HOSTS) >/dev/null

# Prints a notice and passes if the vulnerability database is unreachable.
vuln:
	@hack/vulnerabilities.sh '$(GOVULNCHECK)'

bench: ## benchmark snapshots, polling, DNS and the proxy, and print a table
	@hack/bench.sh

bench-peers: ## compare gdn with other servers (ONLY=dns,proxy,h2,cache,bridge,..., ROUNDS=5)
	@hack/bench-peers.sh

drills: ## publish harmful and ordinary changes under traffic, and print the outcomes (ONLY=regexp)
	$(FAST_TMP) go test -C cmd/gdn/internal/fleettest/drill -vet=off -timeout 0 -run 'Drills/($(ONLY))' -drills $(DRILLS)
	@hack/need.sh postgresql
	cd test/e2e && go run -tags integration ../../internal/testing/testpg/with-postgres \
		go test -tags integration -vet=off -parallel 4 -timeout 30m -run 'Drills/($(ONLY))' -drills

soak: ## run the load, crash and randomised tests at full size (SOAK=10m for each timed test)
	@hack/need.sh h2load java mosquitto npm pgbouncer postgresql
	GUARDYN_TEST_SOAK=$(SOAK) go test -tags integration -count=1 ./barrier/sqlstore -run Pooled
	GUARDYN_TEST_SOAK=$(SOAK) go test -tags integration -count=1 -timeout 0 ./barrier/dynamo
	GUARDYN_TEST_SOAK=$(SOAK) go test -tags integration -count=1 -timeout 0 -v ./test/e2e \
		-run 'AppliesUnderLoad|ProcessesDie|Coordinated$$|CoordinatorsDie|BridgeTraffic'
	GUARDYN_TEST_SOAK=$(SOAK) go test -tags integration -count=1 -timeout 0 -v ./test/e2e \
		-run 'Renewals|Renewing|Certificate'
	GUARDYN_TEST_SOAK=$(SOAK) go test -tags integration -count=1 -timeout 0 -v ./test/e2e \
		-run BridgeLosesNothing
	@hack/need.sh rabbitmq
	GUARDYN_TEST_SOAK=$(SOAK) go test -tags integration -count=1 -timeout 0 -parallel 8 -v ./test/delivery -run IntegrationBrokers
	GUARDYN_TEST_SOAK=$(SOAK) go test -count=1 -timeout 0 -p 1 ./...

sim: ## run SIM=1000000 schedules of the rollout barrier's simulator, resuming an interrupted run
	@hack/sim.sh $(SIM)

bench-console: ## time the console's pages with 10,000 zones and 1,000 nodes
	go test -run '^$$' -bench Pages -benchtime 10x $(CONSOLE)

bench-provider: ## time OpenTofu's apply and refresh of 1,000 record sets
	@hack/need.sh tofu
	cd $(PROVIDER) && $(FAST_TMP) go test -tags integration -run '^$$' -bench . -benchtime 1x ./acceptance

generate: bin/templ ## compile the console's templates
	bin/templ fmt $(CONSOLE)
	bin/templ generate -path $(CONSOLE)

generated: bin/templ
	bin/templ generate -check -path $(CONSOLE)

screenshots: ## save every console page in bin/screenshots, and update the images in the README
	@hack/need.sh chromium npm postgresql
	GUARDYN_TEST_SCREENSHOTS="$(CURDIR)/bin/screenshots" go test -tags integration -count=1 -run Browser $(CONSOLE)
	cp bin/screenshots/review-light-1440.png docs/images/review.png
	cp bin/screenshots/rollout-dark-1440.png docs/images/rollout.png

docs: ## regenerate the reference pages
	go run ./cmd/gdn/internal/cli/commandref > docs/reference/commands.md
	go run ./tools/exprref > docs/reference/expressions.md
	go run -C $(PROVIDER) ./internal/reference > docs/reference/terraform.md
	{ echo '# Generated from docs/operations/alerts.md by "make docs".'; \
		sed -n '/^```yaml$$/,/^```$$/{/^```/!p;}' docs/operations/alerts.md; } > packaging/monitoring/alerts.yml

clean: ## remove build output
	rm -rf bin dist

.PHONY: bin/testselect
bin/testselect:
	go build -o $@ ./internal/testing/suite/testselect

bin/staticcheck: Makefile
	GOBIN=$(CURDIR)/bin go install $(STATICCHECK)
	@touch $@

bin/templ: Makefile
	GOBIN=$(CURDIR)/bin go install $(TEMPL)
	@touch $@

bin/gofumpt: Makefile
	GOBIN=$(CURDIR)/bin go install $(GOFUMPT)
	@touch $@
