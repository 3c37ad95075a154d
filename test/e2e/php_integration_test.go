//go:build integration

package e2e_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// privateFiles are in the application's root, and only nginx's configuration protects them.
var privateFiles = []string{"/data/app.sqlite", "/tmp/logs/app.log", "/config.php.bak"}

// phpSite is an application behind nginx and PHP-FPM, and a standalone server that is to serve it.
type phpSite struct {
	*machine
	t                *testing.T
	dir, root, nginx string
}

// startPHP runs PHP-FPM, and returns its address.
func startPHP(t *testing.T, dir string) string {
	php := freeAddr(t)
	startListener(t, php, "php-fpm", "-n", "-F", "-R", "-y", writeIn(t, dir, "php.conf",
		fmt.Sprintf("[global]\nerror_log = %s/php.log\n[www]\nlisten = %s\npm = static\npm.max_children = 2\n", dir, php)))
	return php
}

func startPHPSite(t *testing.T) *phpSite {
	s := &phpSite{machine: newMachine(t, gdn), t: t, dir: t.TempDir(), root: t.TempDir(), nginx: freeAddr(t)}
	files := map[string]string{
		"/index.php": `<?php echo '<html><title>Shop</title>', 6 * 7;`, "/cron.php": `<?php echo 'ran';`,
		"/assets/cron.php": `<?php echo 'ran';`, "/assets/site.css": "body {}", "/data/.htaccess": "Require all denied",
	}
	for _, name := range privateFiles {
		files[name] = "private"
	}
	for name, content := range files {
		s.must(os.MkdirAll(filepath.Dir(s.root+name), 0o700))
		writeIn(t, s.root, name, content)
	}
	config := writeIn(t, s.dir, "nginx.conf", fmt.Sprintf(`daemon off; master_process off; user root; pid nginx.pid; events {}
		http {
			access_log access.log; types { text/css css; }
			client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
			server {
				listen %s; root %s; index index.php;
				location ~ ^/(data|tmp|config) { deny all; }
				location ~ \.php$ {
					fastcgi_pass %s;
					fastcgi_param REQUEST_METHOD $request_method;
					fastcgi_param SCRIPT_FILENAME $document_root$fastcgi_script_name;
				}
			}
		}`, s.nginx, s.root, startPHP(t, s.dir)))
	startListener(t, s.nginx, "nginx", "-e", "stderr", "-p", s.dir, "-c", config)
	s.standalone(nil, "--allow-origins", "127.0.0.1", "--allow-files", s.root)
	return s
}

// followRecipe runs the command that the manual gives for PHP.
func (s *phpSite) followRecipe() {
	page, err := os.ReadFile("../../docs/reference/nginx-caddy.md")
	s.must(err)
	recipe := regexp.MustCompile("(?s)# PHP\n.*?```text\ngdn (.*?)```").FindSubmatch(page)
	if recipe == nil {
		s.t.Fatal("the manual has no recipe for PHP")
	}
	local := strings.NewReplacer("\\\n", "", "www.example.com", siteHost, "127.0.0.1:8080", s.nginx, "/srv/app", s.root)
	s.gdn(append(strings.Fields(local.Replace(string(recipe[1]))), "--no-tls")...)
}

func (s *phpSite) status(addr, target string) int {
	c := frontProxy{s.t, addr}.begin("GET", target)
	defer c.Close() // nginx logs a bad request only then
	res, err := http.ReadResponse(c.in, nil)
	s.must(err)
	s.must(res.Body.Close())
	return res.StatusCode
}

func (s *phpSite) accessLog() string {
	text, err := os.ReadFile(filepath.Join(s.dir, "access.log"))
	s.must(err)
	return string(text)
}

// wantExposure runs a command that must fail and name each private file, and returns its output.
func (s *phpSite) wantExposure(args ...string) string {
	s.t.Helper()
	out, err := s.try(nil, args...)
	out += fmt.Sprint(err)
	for _, name := range []string{"/data/.htaccess", "/data/app.sqlite", "/tmp/logs/app.log"} { // nodes send no copy of a script
		if err == nil || !strings.Contains(out, name) {
			s.t.Fatalf("gdn %s does not fail for %s:\n%s", args, name, out)
		}
	}
	return out
}

func TestIntegrationPHPRecipeKeepsDeniedFilesPrivate(t *testing.T) {
	t.Parallel()
	s := startPHPSite(t)
	const scans = `/cgi-bin/.%2e/.%2e/x /a/..;/b /../../etc/passwd /.. /.env /wp-login.php /a%00 /%zz /a#b //x /a/..%2f..%2fb /a\..\b /assets/../x`
	for target := range strings.FieldsSeq("/ /assets/site.css " + scans) {
		before := s.accessLog()
		s.status(s.nginx, target)
		s.await("the log line of "+target, func() error {
			if s.accessLog() == before {
				return io.EOF
			}
			return nil
		})
	}
	verify := []string{"site", "verify", siteHost, "--against", s.nginx, "--node", s.http, "--rate", "0", "--log", s.file("old.log", s.accessLog())}

	s.followRecipe()
	if out, err := s.try(nil, verify...); err != nil {
		t.Errorf("the recipe fails the verification: %s%v", out, err)
	}

	// Serving the whole root needs consent, and then fails the verification.
	s.gdn("site", "set", siteHost, "--files", s.root, "--fallback", "origin")
	out := s.wantExposure("apply", "--safe")
	if log := s.accessLog(); strings.Contains(log, "config.php") {
		t.Errorf("the copy of a script was requested:\n%s", log)
	}
	for _, name := range privateFiles {
		if got := s.status(s.http, name); got != http.StatusForbidden {
			t.Errorf("without consent, %s returns %d", name, got)
		}
	}
	consent := regexp.MustCompile(`--accept=\S+`).FindAllString(out, -1)
	s.gdn(append([]string{"apply", "--safe"}, consent...)...)
	s.wantExposure(verify...)
	s.wantExposure(append(verify, "--files", s.root)...)
	if log := s.accessLog(); strings.Contains(log, "cron.php") {
		t.Errorf("a script was requested:\n%s", log)
	}
}
