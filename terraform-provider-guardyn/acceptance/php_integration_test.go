//go:build integration

package acceptance

import (
	"strings"
	"testing"
)

func TestIntegrationSiteWithPHP(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	m := f.module("")
	m.write("main.tf", zoneConfig+resource("site", "it", `host = "www"`, `tls = "none"`, `php = ["unix:`+f.files+`/php.sock"]`,
		`php_root = "`+f.files+`/"`, `php_static = ["/js", "/css/"]`, `php_scripts = ["/admin"]`))
	m.run(0, apply)
	m.run(0, plan)
	shown := f.gdn("site", "show", "www.example.com")
	for _, want := range []string{"/php.sock", f.files + "\n", "/css, /js", "/admin"} {
		if !strings.Contains(shown, want) {
			t.Errorf("the site lacks %q:\n%s", want, shown)
		}
	}
}
