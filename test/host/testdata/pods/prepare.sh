#!/bin/bash
# Usage: prepare.sh DIR TREE TOOLS DEB COMMIT
# Collects the guest's files in DIR/files, and the charts and the CLI in DIR. DEB is the release at COMMIT.
set -euo pipefail
dir=$1 tree=$2 tools=$3 deb=$4 commit=$5
cp -R "$(dirname "$0")" "$dir/files"
cp "$tools"/{kubelet,kube-proxy} "$dir/files"
cp "$tree"/dist/*_oci.tar "$dir/files/current.tar"
cp "$tree"/dist/guardyn-*.tgz "$dir/current.tgz"
tar -xzf "$tree"/dist/*_linux_amd64.tar.gz -C "$dir" gdn copyright

cd "$(git rev-parse --show-toplevel)"
dpkg -x "$deb" "$dir/deb"
go run ./tools/ociimage "$dir/image" v0.9.0 "$dir/copyright" "amd64=$dir/deb/usr/bin/gdn"
tar -cf "$dir/files/earlier.tar" -C "$dir/image" oci-layout index.json blobs
git archive --prefix=earlier/ "$commit:packaging/helm/guardyn" | tar -xC "$dir"
sed -i 's/^appVersion:.*/appVersion: 0.9.0/' "$dir/earlier/Chart.yaml"
