# Requires Go 1.27. Targets install any other programs that they need.
# See docs/internals/testing.md for the test targets.

TOOL_gofumpt     := mvdan.cc/gofumpt@v0.12.0
TOOL_staticcheck := honnef.co/go/tools/cmd/staticcheck@v0.8.2
TOOL_templ       := github.com/a-h/templ/cmd/templ@v0.3.1118
GOVULNCHECK      := golang.org/x/vuln/cmd/govulncheck@v1.11.0
NFPM             := github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1

# With -trimpath, checkouts in different directories share the build, vet and staticcheck caches.
# The environment passes it on to the builds that tests start.
override GOFLAGS := -trimpath $(filter-out -trimpath,$(or $(GOFLAGS),$(shell go env GOFLAGS)))
export GOFLAGS

# tools/scripts/need.sh puts Node.js here if the system's is missing or too old.
export PATH := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/guardyn/nodejs/links:$(PATH)

CONSOLE  := ./cmd/gdn/console
PROVIDER := terraform-provider-guardyn
GOTEST   := go test -count=1 -parallel 8 -vet=off -timeout 15m

# Runs the tests that test/support/testplan lists for a target.
SUITE := go run ./tools/ci --suite

# Command prefixes: put temporary files in memory; start one database for the whole command.
FAST_TMP      := TMPDIR="$$("$(CURDIR)/tools/scripts/tmpdir.sh")"
WITH_POSTGRES := go run -tags integration ./test/support/testpg/with-postgres
WITH_DYNAMO   := go run -tags integration ./test/support/testdynamo/with-dynamo

# Every target outside bin/ is a command.
.PHONY: $(shell sed -n 's/^\([a-z-]*\):.*/\1/p' Makefile)

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-17s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# The compiler is faster with more memory. Set GOGC=100 on a small machine.
build: ## build bin/gdn
	GOGC=$(or $(GOGC),400) go build -o bin/gdn ./cmd/gdn

provider: ## build the Terraform provider into the mirror bin/terraform-mirror
	VERSION='$(VERSION)' tools/scripts/provider.sh bin/terraform-mirror "$$(go env GOOS)/$$(go env GOARCH)"

dist: ## build release archives and packages in dist/ (TARGETS="linux/amd64 ...", VERSION=v1.2.3)
	NFPM='$(NFPM)' VERSION='$(VERSION)' tools/scripts/dist.sh $(TARGETS)

test-dist: ## serve a site from the deb, go install, the container image and the Helm chart
	@tools/scripts/need.sh git kubernetes postgresql prometheus skopeo systemd-analyze
	$(MAKE) dist TARGETS=linux/$$(go env GOARCH)
	@$(SUITE) $@
	GUARDYN_TEST_MIRROR="$(CURDIR)/dist/terraform-mirror" $(MAKE) test-provider

test-host: ## follow the manual under systemd and Docker, in an emulated guest (ONLY=Compose/serve)
	$(MAKE) dist TARGETS=linux/amd64
	@TESTFLAGS="-v -timeout=3h $(if $(ONLY),-run=$(ONLY)) $$TESTFLAGS" $(SUITE) $@

test-pods: ## follow the manual's Kubernetes chapter under a kubelet, in an emulated guest
	$(MAKE) dist TARGETS=linux/amd64
	@TESTFLAGS="-v -timeout=3h $$TESTFLAGS" $(SUITE) $@

test-newest-go: ## run the quick tests and those of the origin client with the newest Go (or GO_VERSION=1.27.5)
	@tools/scripts/newest-go.sh $(SUITE) $@

test-provider: ## run all acceptance tests of the Terraform provider with OpenTofu
	@$(SUITE) $@

demo: build ## run a local fleet until Ctrl-C (CHECK=1: verify the output and exit)
	@tools/scripts/need.sh curl dig
	@CHECK='$(CHECK)' examples/demo.sh bin/gdn

demo-bridge: build ## run a three-member bridge until Ctrl-C (CHECK=1: verify the output and exit)
	@CHECK='$(CHECK)' examples/demo-bridge.sh bin/gdn

test: ## run the quick tests (PKG=./edge/dns: all tests of one package; COUNT=1: ignore cached results)
	@$(SUITE) $(if $(PKG),test-all,$@)
ifndef PKG
	@echo 'The quick tests passed. "make test-all" also tests the commands, console, API, control plane,'
	@echo 'brokers and simulated fleets. For all tests of one package, run "make test PKG=./edge/dns".'
endif

test-all: ## run all tests that need only Go
	@$(SUITE) $@

test-unit: ## run the unit and simulated tests (COUNT=20: twenty times; STALL=1: with pauses of 1 s)
	@$(SUITE) $@

test-process: ## run the tests with real processes that need only Go
	@$(SUITE) $@

test-integration: ## run the tests that need other programs, and install those that are missing
	@$(SUITE) $@

race: ## run the tests of concurrent packages with the race detector
	@$(SUITE) $@

compat: ## check the stored data of every release, and interfaces and mixed fleets against the last
	@$(SUITE) $@

release-check: ## run every check that a release needs (STEPS="compat interop": only those)
	@.ci/run --release $(STEPS)

dependencies:
	tools/scripts/need.sh gcc
	tools/scripts/retry.sh go mod download
	tools/scripts/retry.sh go -C $(PROVIDER) mod download

compat-fixtures: ## regenerate the compatibility fixtures of the last release
	@tools/scripts/need.sh git java npm postgresql tofu
	$(WITH_POSTGRES) $(WITH_DYNAMO) $(GOTEST) -tags integration,fixtures -run TestGenerate ./test/compat

interop: ## compare a node's answers to 5,000 DNS queries with those of Knot and NSD, and run update clients
	@TESTFLAGS="-v $$TESTFLAGS" $(SUITE) $@

check: analyse builds covered race ## run gofumpt, vet, staticcheck, and the build, coverage, race and vulnerability checks

analyse: fmt generated lint vuln

fmt: bin/gofumpt
	@bad=$$(bin/gofumpt -l . ); [ -z "$$bad" ] || { echo "not formatted (run bin/gofumpt -w):"; echo "$$bad"; exit 1; }

lint: bin/staticcheck
	@tools/scripts/lint.sh

# The suites compile some tests only with the integration tag, so vet checks them without it.
builds:
	@$(SUITE) $@
	go vet ./...

covered: ## check that tests cover every statement of the rollout protocol
	@tools/scripts/covered.sh

vuln: ## run govulncheck, or print a notice if its database is unreachable
	@tools/scripts/vulnerabilities.sh '$(GOVULNCHECK)'

bench: ## benchmark snapshots, polling, DNS and the proxy, and print a table
	@tools/scripts/bench.sh

bench-peers: ## compare gdn with other servers (ONLY=dns,proxy,h2,cache,bridge,..., ROUNDS=5)
	@tools/scripts/bench-peers.sh

bench-survey: ## time commands, pages and routes at several sizes (SIZES='sites=100 sites=1000', ONLY=regexp)
	@tools/scripts/bench-survey.sh

drills: ## publish harmful and ordinary changes under traffic, and print the outcomes (ONLY=regexp)
	@$(MAKE) --no-print-directory drills-simulated
	@tools/scripts/drills.sh '$(ONLY)'
	@$(MAKE) --no-print-directory drills-undo

drills-simulated: ## only the drills on simulated fleets (ONLY=regexp, STATES=neighbours,restart,idle, HARM="warn rollback")
	failed=0; for harm in $(or $(HARM),warn rollback); do \
		$(FAST_TMP) go test -C test/fleettest/drill -vet=off -timeout 0 -run 'Drills/($(value ONLY))' \
			-drills -drills.harm=$$harm $(if $(STATES),-drills.states=$(STATES)) $(DRILLS) || failed=1; \
	done; exit $$failed

drills-undo: ## time the undo of five mistakes under each fault (ONLY=regexp)
	@tools/scripts/need.sh postgresql
	go test -C test/e2e -tags integration -vet=off -timeout 30m -run 'UndoDrills/($(value ONLY))' -drills

drills-real: ## the same in front of eight real applications, and Vite releases (ONLY=regexp, STATES=traffic,restart,idle)
	@tools/scripts/need.sh django docker-registry gunicorn mariadb nginx npm php-apps php-fpm prometheus prometheus-web radicale rclone supysonic
	$(FAST_TMP) go test -C test/realdrills -tags integration,realdrills -vet=off -timeout 0 \
		-run 'RealDrills/($(value ONLY))' $(if $(STATES),-drills.states=$(STATES)) $(DRILLS)

test-alerts: ## check the shipped alerts with promtool
	@tools/scripts/need.sh prometheus-web
	"$${XDG_CACHE_HOME:-$$HOME/.cache}/guardyn/prometheus-web/usr/bin/promtool" test rules test/monitoring/alerts_test.yml

soak: ## run the load, crash and randomised tests at full size (SOAK=10m for each timed test)
	@tools/scripts/soak.sh $(or $(SOAK),10m)

sim: ## run SIM=1000000 schedules of the rollout barrier's simulator, resuming an interrupted run
	@tools/scripts/sim.sh $(or $(SIM),1000000)

mutate: ## plant bugs and mutants in the rollout protocol, and report the share that its tests find
	@go run tools/mutate/*.go -planted
	@go run tools/mutate/*.go

bench-console: ## time the console's pages with 10,000 zones and 1,000 nodes
	go test -run '^$$' -bench Pages -benchtime 10x $(CONSOLE)

bench-provider: ## time OpenTofu's apply and refresh of 1,000 record sets
	@tools/scripts/need.sh tofu
	cd $(PROVIDER) && $(FAST_TMP) go test -tags integration -run '^$$' -bench . -benchtime 1x ./acceptance

generate: bin/templ ## compile the console's templates
	bin/templ fmt $(CONSOLE)
	bin/templ generate -path $(CONSOLE)

generated: bin/templ
	bin/templ generate -check -path $(CONSOLE)

screenshots: ## save every console page in bin/screenshots, and update the images in the README
	@tools/scripts/need.sh chromium npm postgresql
	GUARDYN_TEST_SCREENSHOTS="$(CURDIR)/bin/screenshots" go test -tags integration -count=1 -run Browser $(CONSOLE)
	cp bin/screenshots/review-light-1440.png docs/images/review.png
	cp bin/screenshots/rollout-dark-1440.png docs/images/rollout.png

docs: ## regenerate the reference pages
	@tools/scripts/docs.sh

clean: ## remove build output
	rm -rf bin dist

bin/gofumpt bin/staticcheck bin/templ: bin/%: Makefile
	tools/scripts/go-install.sh bin $(TOOL_$*)
	@touch $@
