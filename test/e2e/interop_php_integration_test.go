//go:build integration && interop

package e2e_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

const (
	phpManual     = "../../docs/guide/php.md"
	adminPassword = "correct-horse-battery-7"
)

// debianHost is a standalone server, PHP-FPM and MariaDB, with a copy of Debian's packages in tree.
type debianHost struct {
	*machine
	t               *testing.T
	tree, host, url string
}

func startDebianHost(t *testing.T, host string) *debianHost {
	h := &debianHost{machine: newMachine(t, gdn), t: t, host: host}
	tree, err := os.MkdirTemp("", "php") // the test's name could make a socket's path too long
	h.must(err)
	t.Cleanup(func() { os.RemoveAll(tree) })
	h.tree = tree
	_, port, _ := net.SplitHostPort(h.http)
	h.url = "http://" + host + ":" + port
	cache, err := os.UserCacheDir()
	h.must(err)
	const browser = "../../cmd/gdn/console/browser/" // its packages include Playwright
	h.run("cp", "-a", cache+"/guardyn/php-apps/.", cache+"/guardyn/php-sites/.", "testdata/php/.",
		browser+"package.json", browser+"package-lock.json", h.tree)
	h.run("npm", "ci", "--prefix", h.tree, "--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier")

	account, err := user.Current()
	h.must(err)
	database := []string{
		"--no-defaults", "--datadir=" + h.tree + "/db", "--user=" + account.Username, "--innodb-log-file-size=16M", "--skip-name-resolve",
	}
	h.run("mariadb-install-db", append(database, "--auth-root-authentication-method=normal")...)
	setup := h.file("setup.sql", "CREATE DATABASE wordpress;\nGRANT ALL ON *.* TO admin@localhost IDENTIFIED BY '"+adminPassword+"';\n")
	h.serve("/db.sock", "mariadbd", append(database, "--skip-networking", "--socket="+h.tree+"/db.sock", "--init-file="+setup)...)

	extensions := filepath.Dir(h.find("/usr/lib/php/*/mysqli.so"))
	h.appendTo("/php.ini", fmt.Sprintf("extension_dir = %s\nmysqli.default_socket = %[2]s/db.sock\nsys_temp_dir = %[2]s\nsession.save_path = %[2]s\n", extensions, h.tree))
	h.appendTo("/php.ini", "include_path = .:"+h.tree+"/usr/share/php\n")
	const socket = "/run/php/php8.2-fpm.sock"
	h.appendTo("/run/php/conf", fmt.Sprintf("[global]\nerror_log = %[1]s/php.log\n[www]\nlisten = %[1]s%s\npm = static\npm.max_children = 5\n", h.tree, socket))
	h.serve(socket, "php-fpm", "-n", "-F", "-R", "-c", h.tree+"/php.ini", "-y", h.tree+"/run/php/conf")
	h.standalone(nil, "--allow-files", h.tree)
	return h
}

func (h *debianHost) run(program string, args ...string) string {
	h.t.Helper()
	out, err := exec.CommandContext(h.t.Context(), program, args...).CombinedOutput()
	if err != nil {
		h.t.Fatalf("%s: %v\n%s", program, err, out)
	}
	return string(out)
}

func (h *debianHost) php(script string, args ...string) {
	h.t.Helper()
	h.run(h.find("/usr/bin/php[0-9]*"), append([]string{"-n", "-c", h.tree + "/php.ini", h.tree + script}, args...)...)
}

// serve runs a server until the test ends, and waits for its socket in the tree.
func (h *debianHost) serve(socket, program string, args ...string) {
	cmd := exec.Command(needProgram(h.t, program), args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	h.must(testproc.Start(h.t, program, cmd).Await(func() error {
		_, err := os.Stat(h.tree + socket)
		return err
	}))
}

func (h *debianHost) find(pattern string) string {
	h.t.Helper()
	found, _ := filepath.Glob(h.tree + pattern)
	if len(found) == 0 {
		h.t.Fatalf("no file matches %s", pattern)
	}
	return found[0]
}

func (h *debianHost) appendTo(name, text string) {
	h.must(os.MkdirAll(filepath.Dir(h.tree+name), 0o755))
	old, _ := os.ReadFile(h.tree + name)
	h.must(os.WriteFile(h.tree+name, append(old, text...), 0o644))
}

var debianPath = regexp.MustCompile(`/(usr/share|var/lib|etc|run/php)/`)

// relocated returns the text of a file, with Debian's absolute paths moved into the tree.
func (h *debianHost) relocated(file string) string {
	text, err := os.ReadFile(file)
	h.must(err)
	return debianPath.ReplaceAllString(string(text), h.tree+"$0")
}

// relocate rewrites the scripts in the given files and directories that have Debian's absolute paths.
func (h *debianHost) relocate(names ...string) {
	for _, name := range names {
		found := h.run("grep", "-rlE", "--include=*.php", debianPath.String(), h.tree+name)
		for file := range strings.FieldsSeq(found) {
			h.must(os.WriteFile(file, []byte(h.relocated(file)), 0o644))
		}
	}
}

// followManual runs the manual's command for the host.
func (h *debianHost) followManual() {
	command := regexp.MustCompile("site add " + h.host + " --php [^`]*").FindString(h.relocated(phpManual))
	if command == "" {
		h.t.Fatalf("%s has no command for %s", phpManual, h.host)
	}
	args := strings.Fields(strings.ReplaceAll(command, "\\\n", ""))
	h.t.Log(h.gdn(append(args, "--no-tls")...))
}

func (h *debianHost) useInChromium(application string) {
	chromium, err := exec.LookPath("chromium-headless-shell")
	if err != nil {
		chromium = needProgram(h.t, "chromium")
	}
	h.t.Log(h.run("node", h.tree+"/visit.mjs", application, h.url, adminPassword, chromium))
}

// wantRefused checks that the node itself responds with 404, and so has found each file.
func (h *debianHost) wantRefused(paths ...string) {
	for _, path := range paths {
		res, err := h.client(false, false).Get(h.url + path)
		h.must(err)
		body, err := io.ReadAll(res.Body)
		h.must(err)
		h.must(res.Body.Close())
		if res.StatusCode != http.StatusNotFound || !strings.Contains(string(body), "There is no such file.") {
			h.t.Errorf("%s: got %s %.100q", path, res.Status, body)
		}
	}
}

func TestIntegrationInteropWordPress(t *testing.T) {
	h := startDebianHost(t, "blog.example.com")
	config := h.tree + "/usr/share/wordpress/wp-config.php"
	h.relocate("/usr/share/wordpress/wp-config.php")
	h.must(os.Rename(h.tree+"/wordpress-config.php", h.tree+"/etc/wordpress/config-"+h.host+".php"))
	h.php("/wordpress-install.php", filepath.Dir(config), h.url, adminPassword)
	h.followManual()
	h.useInChromium("wordpress")

	h.run("cp", config, config+".bak")
	h.appendTo("/var/lib/wordpress/wp-content/debug.log", "private")
	h.appendTo("/var/lib/wordpress/wp-content/uploads/shell.php", "<?php echo 'ran';")
	h.wantRefused("/wp-config.php.bak", "/wp-content/debug.log", "/wp-content/uploads/shell.php", "/wp-includes/version.php")
}

func TestIntegrationInteropMediaWiki(t *testing.T) {
	h := startDebianHost(t, "wiki.example.com")
	h.php("/usr/share/mediawiki/maintenance/install.php", "--dbuser=root", "--server="+h.url, "--scriptpath=",
		"--pass="+adminPassword, "--extensions=WikiEditor", "Wiki", "admin")
	h.appendTo("/usr/share/mediawiki/LocalSettings.php",
		"$wgEnableUploads = true; $wgUseImageMagick = false; $wgEnableEmail = false; $wgCacheDirectory = false;\n")
	h.followManual()
	h.useInChromium("mediawiki")

	const root = "/var/lib/mediawiki"
	deleted := strings.TrimPrefix(h.find(root+"/images/deleted/*/*/*/*.png"), h.tree+root)
	h.wantRefused(deleted, "/composer.json", "/maintenance/update.php", "/mw-config/index.php")
}

func TestIntegrationInteropPHPMyAdmin(t *testing.T) {
	h := startDebianHost(t, "db.example.com")
	h.relocate("/usr/share/php", "/usr/share/phpmyadmin", "/etc/phpmyadmin")
	h.appendTo("/etc/phpmyadmin/conf.d/offline.php", "<?php $cfg['VersionCheck'] = false;")
	h.followManual()
	h.useInChromium("phpmyadmin")
	h.wantRefused("/libraries/vendor_config.php", "/sql/create_tables.sql")
}

func TestIntegrationInteropRoundcube(t *testing.T) {
	h := startDebianHost(t, "mail.example.com")
	h.relocate("/usr/share/php", "/usr/share/roundcube")
	h.appendTo("/etc/roundcube/config.inc.php",
		"<?php $config = ['db_dsnw' => 'mysql://root@unix("+h.tree+"/db.sock)/mysql', 'session_storage' => 'php'];")
	h.followManual()
	h.useInChromium("roundcube")
	h.wantRefused("/plugins/jqueryui/jqueryui.php")
}
