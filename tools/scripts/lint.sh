#!/bin/sh
# Runs vet and bin/staticcheck on both modules, for "make lint".
set -eu
cd "$(dirname "$0")/../.."
staticcheck=$PWD/bin/staticcheck

# The analysers are faster with more memory.
export GOGC=400 GOMEMLIMIT=3GiB

# These tags exclude no test file, so one pass covers both suites.
tags=integration,fixtures,dist,realdrills

lint_module() {
	# Vet reports nothing for a package that it has cached as a dependency, so a flag with its
	# default value selects separate cache entries.
	go vet -unusedresult.stringmethods=Error,String -tags "$tags" ./...
	"$staticcheck" -tags "$tags" ./...
}

lint_module
go vet -tags integration,allreleases ./test/compat
go vet -tags failpoint ./internal/sys/failpoint ./test/support/suite

cd terraform-provider-guardyn
lint_module
