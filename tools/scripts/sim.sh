#!/bin/sh
# Usage: tools/scripts/sim.sh COUNT
# Runs COUNT schedules of the barrier simulator, and a fiftieth as many with the real drivers. A shard
# that passed is recorded under bin/sim and is not repeated until the code changes, so an interrupted
# run resumes.
set -eu
mkdir -p bin/sim
go test -c -o bin/sim/sim.test ./barrier/sim
results=bin/sim/$(cksum <bin/sim/sim.test | tr ' ' -)
mkdir -p "$results"

# Usage: run TEST FLAG COUNT SHARD [ARGUMENT...]
run() {
	test=$1 flag=$2 count=$3 shard=$4 from=0
	shift 4
	while [ "$from" -lt "$count" ]; do
		size=$((count - from < shard ? count - from : shard))
		log=$results/$test-$from-$size
		if [ ! -f "$log.passed" ]; then
			bin/sim/sim.test -test.run "^$test\$" -test.v -sim.from="$from" "$flag=$size" "$@" >"$log" || { cat "$log"; exit 1; }
			mv "$log" "$log.passed"
		fi
		from=$((from + size))
		echo "$test: $from of $count schedules passed"
	done
}

# The real drivers take turns, so more threads would only slow them down.
run TestRealDrivers -sim.real $(($1 / 50)) 2000 -test.cpu=1
run TestSchedules -sim.count "$1" 20000
