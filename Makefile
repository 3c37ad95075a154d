# Guardyn. Needs Go 1.26; everything else is fetched or installed by the target that uses it.

STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
GOFUMPT     := mvdan.cc/gofumpt@v0.12.0
GOVULNCHECK := golang.org/x/vuln/cmd/govulncheck@v1.9.0

# Packages whose tests also run under the race detector: those that share state between goroutines.
RACE ?= ./control ./node ./edge/... ./api ./cmd/gdn/internal/host ./internal/durable ./barrier ./barrier/slotfile ./barrier/memory ./barrier/remote \
	./bridge/host ./bridge/lease ./bridge/mqtt ./bridge/nats ./bridge/route ./bridge/run ./bridge/session ./bridge/webhook

# Half of the packages wait for a server, a lease or a deadline at any time: this many are tested at once. What go test vets, lint has.
GOTEST := go test -p 4 -vet=off -timeout 15m

# Runs a command with one of each server for all tests in it.
WITH_SERVERS := go run -tags integration ./internal/testing/testpg/with-postgres go run -tags integration ./internal/testing/testdynamo/with-dynamo

PKG  ?= ./...
SOAK ?= 10m
SIM  ?= 1000000

.DEFAULT_GOAL := help
.PHONY: help build demo demo-bridge test test-integration compat compat-fixtures interop check fmt lint covered race vuln bench bench-peers soak sim docs clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-11s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

build: ## build bin/gdn
	go build -o bin/gdn ./cmd/gdn

demo: build ## try it: a fleet on this machine until Ctrl-C (CHECK=1: assert every answer and end)
	@hack/need.sh curl
	@hack/need.sh dig
	@CHECK='$(CHECK)' examples/demo.sh bin/gdn

demo-bridge: build ## try it: a message bridge of three members between two brokers, until Ctrl-C (CHECK=1: assert and end)
	@CHECK='$(CHECK)' examples/demo-bridge.sh bin/gdn

test: ## run the tests that need only Go
	$(GOTEST) $(PKG)

test-integration: ## run the tests that need other programs, and install those that are missing
	@for program in curl dig ip postgresql java npm knot nsd h2load clang mosquitto; do hack/need.sh $$program || exit; done
	go build -o bin/testselect ./internal/testing/suite/testselect
	dirs=$$(go list -tags integration -f '{{.Dir}}' $(PKG)) && dirs=$$(bin/testselect packages $$dirs) && \
		$(WITH_SERVERS) $(GOTEST) -tags integration -exec '$(CURDIR)/bin/testselect exec' $$dirs

compat: ## check interfaces, stored data and mixed fleets against the last release
	@hack/need.sh postgresql
	@hack/need.sh java
	@hack/need.sh npm
	@hack/need.sh ip
	$(WITH_SERVERS) $(GOTEST) -count=1 -parallel 4 -tags integration ./test/compat

compat-fixtures: ## regenerate the compatibility fixtures with the released build
	$(WITH_SERVERS) $(GOTEST) -count=1 -tags integration,fixtures -run TestGenerate ./test/compat

interop: ## ask a node, Knot and NSD the same 5,000 DNS queries and compare the answers
	@hack/need.sh knot
	@hack/need.sh nsd
	go test -count=1 -run TestInterop -v ./test/e2e

check: fmt lint covered race vuln ## format, vet, staticcheck, race detector, known vulnerabilities

fmt: bin/gofumpt
	@bad=$$(bin/gofumpt -l . ); [ -z "$$bad" ] || { echo "not formatted (run bin/gofumpt -w):"; echo "$$bad"; exit 1; }

lint: bin/staticcheck
	go vet ./...
	go vet -tags failpoint ./internal/failpoint
	bin/staticcheck ./...

# Every statement of the rollout protocol is reached by a test.
covered:
	@hack/covered.sh

race:
	@hack/need.sh gcc
	CGO_ENABLED=1 $(GOTEST) -race -short $(RACE)

# The vulnerability database is on the network: without it this step says so and passes.
vuln:
	@hack/vulnerabilities.sh '$(GOVULNCHECK)'

bench: ## measure build, verify, swap, poll, DNS and proxy, and print a table
	@hack/bench.sh

bench-peers: ## measure a node beside Knot, NSD, BIND, CoreDNS, nginx, HAProxy, Caddy, Varnish and Mosquitto (ONLY=dns|proxy|tls|rules|function|cache|bridge, ROUNDS=5)
	@hack/bench-peers.sh

soak: ## publish under load, to a cohort that is disturbed, and with processes killed, for SOAK=10m each; roll a bridge under traffic
	GUARDYN_TEST_SOAK=$(SOAK) go test -count=1 -timeout 0 -run 'AppliesUnderLoad|ProcessesDie|Coordinated$$|CoordinatorsDie|BridgeTraffic' -v ./test/e2e
	GUARDYN_TEST_SOAK=$(SOAK) go test -tags integration -count=1 -timeout 0 -run BridgeLosesNothing -v ./test/e2e
	GUARDYN_TEST_SOAK=$(SOAK) go test -count=1 -timeout 0 -run 'TestSchedules|TestSimulated' ./bridge/mqtt ./bridge/host

sim: ## run SIM=1000000 schedules of the rollout barrier's simulator
	go test -count=1 -timeout 0 -run TestSchedules -v ./barrier/sim -sim.count=$(SIM)

docs: ## write the pages of docs/guide that are made from the commands and the language
	go run ./cmd/gdn/internal/cli/commandref > docs/guide/commands.md
	go run ./tools/exprref > docs/guide/expressions.md

clean: ## remove what the other targets made
	rm -rf bin

bin/staticcheck: Makefile
	GOBIN=$(CURDIR)/bin go install $(STATICCHECK)
	@touch $@

bin/gofumpt: Makefile
	GOBIN=$(CURDIR)/bin go install $(GOFUMPT)
	@touch $@
