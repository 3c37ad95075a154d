#!/usr/bin/env bash
# Usage: make dist [TARGETS="OS/ARCH..."] [VERSION=v1.2.3]
# Replaces dist/ with an archive for each target, packages and a container image for Linux, the Helm
# chart, and checksums.
set -euo pipefail
cd "$(dirname "$0")/../.."
umask 022

fail() {
	echo "error: $*" >&2
	exit 2
}

[ $# -gt 0 ] || set -- linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64
for target; do
	[[ $target =~ ^(linux|darwin|windows)/(amd64|arm64)$ ]] ||
		fail "unknown target $target; write linux, darwin or windows, then /amd64 or /arm64"
	[[ $target != windows/* ]] || tools/scripts/need.sh zip
done

# An untagged commit sorts after its own ancestors, and before the coming release.
if [ -z "${VERSION:-}" ] && ! VERSION=$(git describe --tags --match 'v*' --exact-match 2>/dev/null); then
	count=$(git rev-list --count HEAD) || fail "set VERSION, because this is not a Git checkout"
	coming=$(sed -n 's/^const comingVersion = "\(.*\)"/\1/p' cmd/gdn/host/version.go)
	VERSION=$coming-dev.$count+g$(git rev-parse --short HEAD)
fi
[[ $VERSION =~ ^v[0-9]+\.[0-9]+\.[0-9]+([-+][0-9A-Za-z.+-]+)?$ ]] || fail "VERSION must look like v1.2.3, got $VERSION"
export VERSION

out=$PWD/dist
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
rm -rf "$out"
mkdir "$out"
go run ./tools/commandref "$stage"
gzip -9n "$stage"/man/*
cp -R README.md CHANGELOG.md CONTRIBUTING.md docs packaging "$stage"
{
	echo "Guardyn is copyright The Guardyn project. The gdn binary includes the following software."
	{
		echo "Go $(go env GOROOT)"
		go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}{{end}}{{end}}' ./cmd/gdn | sort -u
	} | while read -r module dir; do
		printf '\n==== %s\n\n' "$module"
		find "$dir/" -maxdepth 1 -type f \( -iname 'licen[cs]e*' -o -iname 'copying*' -o -iname 'notice*' \) | sort | xargs cat
	done
} >"$stage/copyright"
chmod -R a+rX "$stage"/*

images=()
for target; do
	os=${target%/*} arch=${target#*/}
	name=guardyn_${VERSION#v}_${os}_$arch
	echo "building $name"
	CGO_ENABLED=0 GOOS=$os GOARCH=$arch go build -trimpath -o "$stage/" \
		-ldflags "-s -w -X $(go list -m)/cmd/gdn/host.buildVersion=$VERSION" ./cmd/gdn
	(
		cd "$stage"
		if [ "$os" = windows ]; then
			zip -qr "$out/$name.zip" gdn.exe ./*.md docs copyright completions/gdn.ps1
		else
			tar -czf "$out/$name.tar.gz" gdn *.md docs copyright man completions packaging/{compose,env,fail2ban.conf,logrotate.conf,monitoring,systemd,sysusers.conf}
		fi
		if [ "$os" = linux ]; then
			for format in deb rpm; do
				ARCH=$arch go run "$NFPM" package --config packaging/nfpm.yaml --packager $format --target "$out/"
			done
		fi
	)
	if [ "$os" = linux ]; then
		mv "$stage/gdn" "$stage/gdn-$arch"
		images+=("$arch=$stage/gdn-$arch")
	fi
done

tools/scripts/provider.sh "$out/terraform-mirror" "$@" && tar -C "$out" -czf "$out/guardyn_${VERSION#v}_terraform-mirror.tar.gz" terraform-mirror || exit

if [ ${#images[@]} -gt 0 ]; then
	echo "building the image and the chart"
	go run ./tools/ociimage "$stage/image" "$VERSION" "$stage/copyright" "${images[@]}"
	tar -cf "$out/guardyn_${VERSION#v}_oci.tar" -C "$stage/image" oci-layout index.json blobs
	version=${VERSION#v}
	sed "s/^version:.*/version: $version/; s/^appVersion:.*/appVersion: ${version/+/_}/; /^#/d" packaging/helm/guardyn/Chart.yaml \
		>"$stage/packaging/helm/guardyn/Chart.yaml"
	tar -czf "$out/guardyn-$version.tgz" -C "$stage/packaging/helm" guardyn
fi

cd "$out"
if command -v sha256sum >/dev/null; then sha256sum guardyn*; else shasum -a 256 guardyn*; fi >SHA256SUMS
