#!/usr/bin/env bash
# Usage: [VERSION=v1.2.3] tools/scripts/provider.sh DIR OS/ARCH...
# Builds the Terraform provider for each target into DIR, in the layout of a filesystem mirror.
set -euo pipefail
mkdir -p "$1"
mirror=$(cd "$1" && pwd)
shift
cd "$(dirname "$0")/../../terraform-provider-guardyn"

# Terraform ignores what follows a plus sign, and selects a prerelease only if a configuration names
# it exactly. So a build without a tag is numbered by its commits, below every release.
version=${VERSION:-}
version=${version#v}
version=${version%%+*}
if [[ -z $version || $version == *-dev.* ]]; then
	version=0.0.$(git rev-list --count HEAD 2>/dev/null || echo 1)
fi

notices() {
	echo "Guardyn is copyright The Guardyn project. The provider includes the following software."
	{
		echo "Go $(go env GOROOT)"
		go list -deps -f '{{with .Module}}{{if not (or .Main .Replace)}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}{{end}}' . | sort -u
	} | while read -r module dir; do
		printf '\n==== %s\n\n' "$module"
		find "$dir/" -maxdepth 1 -type f \( -iname 'licen[cs]e*' -o -iname 'copying*' -o -iname 'notice*' \) | sort | xargs cat
	done
}

for target; do
	os=${target%/*} arch=${target#*/}
	dir=$mirror/guardyn.local/guardyn/guardyn/$version/${os}_$arch
	echo "building the Terraform provider $version for $target"
	CGO_ENABLED=0 GOOS=$os GOARCH=$arch go build -trimpath -ldflags "-s -w -X main.version=$version" -o "$dir/" .
	notices >"$dir/copyright"
done
