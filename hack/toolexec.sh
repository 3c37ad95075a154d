#!/usr/bin/env bash
# Runs a tool for "go test -toolexec". Go caches compiled packages but links every test binary again,
# which takes a quarter of the suite's CPU time. This script caches the linker's output by its build
# ID, a hash of all its inputs. The cache is optional: if it fails, the linker runs.
set -u
export GOGC=400 # speeds up the compiler

output='' id='' previous=''
if [[ $1 == */link ]]; then
	for arg; do
		[[ $previous == -o ]] && output=$arg
		[[ $arg == -buildid=?* ]] && id=${arg#*=}
		previous=$arg
	done
fi
[[ $output && $id ]] || exec "$@"

dir=${XDG_CACHE_HOME:-${HOME:-}/.cache}/guardyn/link/${TOOLEXEC_IMPORTPATH//\//_}
cached=$dir/${id//\//.}
if cp "$cached" "$output" 2>/dev/null; then
	touch -c "$cached" 2>/dev/null
	exit 0
fi
"$@" || exit

# A package has a plain, a race and an integration build, so its three latest binaries stay.
{
	mkdir -p "$dir" && cp "$output" "$cached.$$" && mv "$cached.$$" "$cached"
	rm -f "$cached.$$"
	cd "$dir" && ls -t | tail -n +4 | xargs rm -f --
} 2>/dev/null
exit 0
