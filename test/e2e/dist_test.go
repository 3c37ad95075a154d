//go:build dist

package e2e_test

import (
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// installScript runs a shell script in the repository root, with $ROOT set to root.
func installScript(t *testing.T, root, script string) {
	t.Helper()
	cmd := exec.Command("sh", "-euxc", script)
	cmd.Dir = "../.."
	cmd.Env = append(os.Environ(), "ROOT="+root, "ARCH="+runtime.GOARCH, "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// TestDistDeb installs the output of "make dist" under a temporary root directory.
func TestDistDeb(t *testing.T) {
	const dpkg = `dpkg --root="$ROOT" --log=/dev/null --force-not-root,script-chrootless,depends `
	root := t.TempDir()
	installScript(t, root, `
		(cd dist && sha256sum --check SHA256SUMS)
		version=$(dpkg-deb --field dist/guardyn_*_$ARCH.deb Version)
		dpkg --compare-versions "$version" gt 0.9.0
		dpkg --compare-versions "$version" le "${version%%[~+]*}"
		mkdir -p "$ROOT/var/lib/dpkg"
		`+dpkg+`--path-include='/*' --install dist/guardyn_*_$ARCH.deb
		cd "$ROOT"
		test "$(stat -c %a etc/guardyn/edge.env)" = 600
		gzip -t usr/share/man/man1/gdn-site-add.1.gz
		bash -n usr/share/bash-completion/completions/gdn
		test -s usr/share/guardyn/alerts.yml -a -s usr/share/guardyn/dashboard.json
		grep -q '^==== github.com/miekg/dns$' usr/share/doc/guardyn/copyright
		(cd usr/share/doc/guardyn && ls $(grep -o '](docs/[^)#]*' README.md | cut -c3-) >/dev/null)
		test -x var/lib/dpkg/info/guardyn.postrm
		grep -q '^Depends:.*systemd-sysusers' var/lib/dpkg/status
		for name in standalone edge control; do
			unit=guardyn-$name.service
			sed "s|/usr/bin/gdn|$ROOT&|" usr/lib/systemd/system/$unit > $unit
			grep -q "^$(sed -n 's/^User=//p' $unit):" etc/passwd
			test -z "$(systemd-analyze verify --man=no ./$unit 2>&1)"
			systemd-analyze security --offline=true --threshold=20 ./$unit
		done`)
	binary := filepath.Join(root, "usr/bin/gdn")
	m := quickStart(t, binary)
	file, err := elf.Open(binary)
	m.must(err)
	defer file.Close()
	if file.Section(".interp") != nil {
		t.Error("the binary is not static")
	}
	if version := m.gdn("version"); !strings.HasPrefix(version, "gdn v") {
		t.Errorf("gdn version printed %q", version)
	}

	// An upgrade replaces the binary of the running server, and preserves edited settings.
	installScript(t, root, `
		echo edited > "$ROOT/etc/guardyn/edge.env"
		`+dpkg+`--install dist/guardyn_*_$ARCH.deb
		grep -q edited "$ROOT/etc/guardyn/edge.env"`)
	_, err = m.restart(nil)
	m.must(err)
	m.must(postPage(m.client(true, false), "https"))
	installScript(t, root, dpkg+`--purge guardyn; test ! -e "$ROOT/usr/bin/gdn" -a ! -e "$ROOT/etc/guardyn/edge.env"`)
}

// TestDistGoInstall installs the current commit from a local Git URL. It uses a temporary module
// cache, and the build flags of "make dist" so that the dependencies are already compiled.
func TestDistGoInstall(t *testing.T) {
	root := t.TempDir()
	installScript(t, root, `
		module=$(go list -m)
		git init --quiet --bare --initial-branch=main "$ROOT/repository"
		git -C "$ROOT/repository" fetch --quiet --no-tags "$PWD" HEAD:refs/heads/main
		git -C "$ROOT/repository" tag v0.99.0 main
		cd "$ROOT"
		export GIT_ALLOW_PROTOCOL=file GIT_CONFIG_GLOBAL="$ROOT/gitconfig"
		git config --global "url.file://$ROOT/repository.insteadOf" "https://$module"
		set +x
		GOPROXY="file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)" GONOPROXY=github.com/guardyn-edge GOSUMDB=off \
			GOMODCACHE="$ROOT/modules" GOBIN="$ROOT/bin" CGO_ENABLED=0 go install -trimpath -modcacherw "$module/cmd/gdn@latest"`)
	if version := quickStart(t, filepath.Join(root, "bin/gdn")).gdn("version"); !strings.HasPrefix(version, "gdn v0.99.0 ") {
		t.Errorf("gdn version printed %q", version)
	}
}
