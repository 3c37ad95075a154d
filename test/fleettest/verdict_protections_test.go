package fleettest_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

const (
	hrURL      = "http://hr.example.com"
	wikiForm   = "/zones/example.com/sites/edit?host=wiki.example.com"
	staffHash  = "{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="
	hrIsOffice = `http.host == "hr.example.com" && ip.src != ip("198.51.100.9")`
)

// newHR returns the edit that adds hr.example.com with an origin and further options: as flags, as fields of
// the form, and as attributes. A stranger then gets the status at path.
func (v *verdictFleet) newHR(path string, status int, flags, attributes string, fields ...string) verdictEdit {
	origin := "http://" + v.Origin("private")
	e := verdictEdit{
		edit:     "site add hr.example.com --no-tls --origin " + origin + " " + flags,
		resource: siteResource("hr", fmt.Sprintf("origins = [%q]\n%s", origin, attributes)),
		url:      hrURL + path, before: http.StatusNotFound, after: status,
	}
	if fields != nil {
		e.form = append(newSiteForm("hr"), append(fields, "origins", origin)...)
	}
	return e
}

func newSiteForm(name string) []string {
	return []string{"/new/site", "site", "host", name + ".example.com", "no_tls", "on", "https_only", ""}
}

func siteResource(name, attributes string) string {
	return fmt.Sprintf("resource \"guardyn_site\" \"s\" {\nzone = \"example.com\"\nhost = \"%s.example.com\"\ntls = \"none\"\n%s\n}\n", name, attributes)
}

func signInAt(path string, status int) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		service := v.authService() + path
		return v.newHR("/", status, "--forward-auth "+service, fmt.Sprintf("auth = { forward = %q }", service), "auth.mode", "forward", "auth.forward", service)
	}
}

func passwordAt(prefix string, status int) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		attributes := fmt.Sprintf("paths = { %q = { auth = { users = { staff = %q } } } }", prefix, staffHash)
		return v.newHR("/admin", status, "--path "+prefix+passwordFlag(v.t), attributes)
	}
}

// passwordOnWiki is like passwordAt for a live site, whose form has paths.
func passwordOnWiki(prefix string, status int) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		return verdictEdit{
			edit: "site set wiki.example.com --path " + prefix + passwordFlag(v.t),
			form: []string{
				wikiForm, "site",
				"path.key", prefix, "path.auth.mode", "password", "path.auth.user", "staff", "path.auth.password", "s3cret",
			},
			url: wikiURL + "admin", before: http.StatusOK, after: status,
		}
	}
}

// responseAt sets a fixed response. A path below it then gets the status below.
func responseAt(path string, status, below int) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		attributes := fmt.Sprintf("responses = { %q = { status = %d, body = \"no\" } }", path, status)
		return v.newHR(path+"/users", below, fmt.Sprintf("--path %s --respond no --status %d", path, status), attributes)
	}
}

func requestHeader(value string) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		attributes := fmt.Sprintf("request_headers = { X-Client = %q }", value)
		return v.newHR("/", http.StatusOK, "--request-header X-Client:"+value, attributes)
	}
}

func (v *verdictFleet) setRule(expression, action string) string {
	return "rules set example.com custom " + v.fileWith(fmt.Sprintf("rules: [{expression: '%s', action: %s}]", expression, action))
}

func newRule(expression, action string, status int) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		return verdictEdit{
			edit: v.setRule(expression, action),
			form: []string{"/zones/example.com/rules/edit?phase=custom", "rule", "expression", expression, "action", action},
			resource: fmt.Sprintf("resource \"guardyn_ruleset\" \"r\" {\nzone = \"example.com\"\nphase = \"custom\"\n"+
				"rules = [{ expression = %q, action = %q }]\n}\n", expression, action),
			url: wikiURL + "private/plan", before: http.StatusOK, after: status,
		}
	}
}

// directory creates one with files, whose names alternate with their contents.
func (v *verdictFleet) directory(name string, files ...string) string {
	dir := filepath.Join(v.root, name)
	files = append(files, "index.html", "home", "private/plan.txt", "plan")
	for i := 0; i < len(files); i += 2 {
		file := filepath.Join(dir, files[i])
		v.Must(nil, os.MkdirAll(filepath.Dir(file), 0o755))
		v.Must(nil, os.WriteFile(file, []byte(files[i+1]), 0o644))
	}
	return dir
}

func newFiles(files ...string) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		dir := v.directory("docs", files...)
		return verdictEdit{
			edit: "site add hr.example.com --no-tls --files " + dir, resource: siteResource("hr", fmt.Sprintf("files = %q", dir)),
			url: hrURL + "/private/plan.txt", before: http.StatusNotFound, after: http.StatusOK,
		}
	}
}

// nextRelease moves a live site to a directory with a .htaccess in place.
func nextRelease(place string) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		v.succeeds("site add hr.example.com --no-tls --files " + v.directory("1", "private/.htaccess", "Deny from all"))
		v.Publish()
		return verdictEdit{
			edit: "site set hr.example.com --files " + v.directory("2", place+"/.htaccess", "Deny from all", "new/a.txt", "a"),
			url:  hrURL + "/new/a.txt", before: http.StatusNotFound, after: http.StatusOK,
		}
	}
}

// copyOfHR adds a site with the origin of one that only the office can reach. The rule has the given condition.
func copyOfHR(condition string, status int, publicNames ...string) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		origin := "http://" + v.Origin("private")
		for _, name := range append(publicNames, "hr") {
			v.succeeds("site add " + name + ".example.com --no-tls --origin " + origin)
		}
		v.succeeds(v.setRule(condition+` && ip.src != ip("198.51.100.9")`, "block"))
		v.Publish()
		return verdictEdit{
			edit: "site add hr2.example.com --no-tls --origin " + origin, form: append(newSiteForm("hr2"), "origins", origin),
			resource: siteResource("hr2", fmt.Sprintf("origins = [%q]", origin)),
			url:      "http://hr2.example.com/", before: http.StatusNotFound, after: status,
		}
	}
}

func siteOverSender(policy string) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		v.succeeds("record add example.com hr A 192.0.2.10")
		v.gdn(exitGood, "record", "add", "example.com", "hr", "TXT", policy)
		v.Publish()
		e := v.newHR("/", http.StatusOK, "--replace", "")
		e.resource = "" // it would have to import the record
		return e
	}
}

// moveAfterRollback gives the wiki a new origin after a block with the given condition was rolled back.
func moveAfterRollback(condition string) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		v.succeeds(v.setRule(condition, "block"))
		v.Publish()
		v.succeeds("rollback --zone example.com --emergency")
		origin := "http://" + v.Origin("moved")
		return verdictEdit{
			edit: "site set wiki.example.com --origin " + origin, form: []string{wikiForm, "site", "origins", origin}, besideDraft: true,
			check: func(isDone bool) {
				if page := v.strangerGets(wikiURL+"private", http.StatusOK); strings.Contains(page, "moved") != isDone {
					v.t.Errorf("a stranger gets %q", page)
				}
			},
		}
	}
}

var _ = verdictRows(
	verdictRow{name: "a sign-in that admits everyone", effect: "stranger_admitted", setUp: signInAt("/health", http.StatusOK)},
	verdictRow{name: "a sign-in whose service is mistyped", effect: "auth_untested", setUp: signInAt("/verfy", http.StatusNotFound)},
	verdictRow{name: "a sign-in that works", setUp: signInAt("/verify", http.StatusUnauthorized)},
	verdictRow{name: "a sign-in in the first version", effect: "auth_untested", isFirst: true, setUp: func(v *verdictFleet) verdictEdit {
		e := signInAt("/health", http.StatusOK)(v)
		e.before = http.StatusServiceUnavailable
		return e
	}},
	verdictRow{name: "a password in the first version", isFirst: true, setUp: passwordAt("/admin", http.StatusUnauthorized)},

	verdictRow{name: "a password on a list of paths", effect: "literal_path", setUp: passwordAt("/admin,/metrics", http.StatusOK)},
	verdictRow{name: "a password on a path", setUp: passwordAt("/admin", http.StatusUnauthorized)},
	verdictRow{name: "a password on a pattern of a live site", effect: "literal_path", setUp: passwordOnWiki("/admin|metrics", http.StatusOK)},
	verdictRow{name: "a password on a path of a live site", setUp: passwordOnWiki("/admin", http.StatusUnauthorized)},
	verdictRow{name: "a body limit on a list of paths", setUp: func(v *verdictFleet) verdictEdit {
		return v.newHR("/a", http.StatusOK, "--path /a,/b --body-limit 1MiB", `paths = { "/a,/b" = { body_limit = "1MiB" } }`)
	}},

	verdictRow{name: "a refusal of a directory", effect: "exact_path_refusal", setUp: responseAt("/admin", http.StatusForbidden, http.StatusOK)},
	verdictRow{name: "a refusal of a file", setUp: responseAt("/xmlrpc.php", http.StatusForbidden, http.StatusForbidden)},
	verdictRow{name: "a page that is gone", setUp: responseAt("/offers", http.StatusGone, http.StatusOK)},

	verdictRow{name: "a variable of nginx", effect: "literal_variable", setUp: requestHeader("$remote_addr")},
	verdictRow{name: "a variable of nginx on a live site", effect: "literal_variable", setUp: func(*verdictFleet) verdictEdit {
		return verdictEdit{
			edit: "site set wiki.example.com --request-header X-Client:$remote_addr",
			form: []string{wikiForm, "site", "request_headers", "X-Client: $remote_addr"},
		}
	}},
	verdictRow{name: "a fixed header", setUp: requestHeader("edge")},

	verdictRow{name: "a block that never matches", effect: "rule_never_matches", setUp: newRule(`http.path == "/private/*"`, "block", http.StatusOK)},
	verdictRow{name: "a block that matches", setUp: newRule(`http.path.startsWith("/private/")`, "block", http.StatusForbidden)},
	verdictRow{name: "a block that is turned off", setUp: newRule("false", "block", http.StatusOK)},
	verdictRow{name: "a log rule that never matches", setUp: newRule(`http.path == "/private/*"`, "log", http.StatusOK)},

	verdictRow{name: "files with a password of Apache", effect: "htaccess_ignored", setUp: newFiles("private/.htaccess", "AuthType Basic\r\nRequire valid-user\r\n")},
	verdictRow{name: "files with rewrites of Apache", setUp: newFiles(".htaccess", "RewriteEngine On\n# Deny from all\nRequire all granted\n")},
	verdictRow{name: "files with that password here too", setUp: func(v *verdictFleet) verdictEdit {
		e := newFiles("private/.htaccess", "Require valid-user")(v)
		e.edit += " --path /private" + passwordFlag(v.t)
		e.resource, e.after = "", http.StatusUnauthorized
		return e
	}},
	verdictRow{name: "a release that denies another directory", effect: "htaccess_ignored", setUp: nextRelease("new")},
	verdictRow{name: "a release that denies the same directory", setUp: nextRelease("private")},
	verdictRow{name: "scripts with a password of Apache", effect: "htaccess_ignored", setUp: func(v *verdictFleet) verdictEdit {
		root := v.directory("app", "index.php", "", "private/a.php", "", "private/.htaccess", "Require valid-user")
		return verdictEdit{
			edit: "site add hr.example.com --no-tls --php 127.0.0.1:9000 --php-root " + root + " --php-scripts /private --php-static /private",
			url:  hrURL + "/private/plan.txt", before: http.StatusNotFound, after: http.StatusOK,
		}
	}},

	verdictRow{name: "files of a PHP application", effect: "php_root_public", setUp: newFiles("index.php", "", "config.ini", "password")},
	verdictRow{name: "files with an example in PHP", setUp: newFiles("examples/hello.php", "")},

	verdictRow{name: "a copy of an office's site", effect: "copy_unprotected", setUp: copyOfHR(`http.host == "hr.example.com"`, http.StatusOK)},
	verdictRow{name: "a copy that the rule covers", setUp: copyOfHR(`http.host.startsWith("hr")`, http.StatusForbidden)},
	verdictRow{name: "another name of a shared server", setUp: copyOfHR(`http.host == "hr.example.com"`, http.StatusOK, "blog")},

	verdictRow{name: "a site without its saved rule", refusal: "exposure", setUp: func(v *verdictFleet) verdictEdit {
		v.succeeds(v.setRule(hrIsOffice, "block"))
		e := v.newHR("/", http.StatusOK, "", "", "auth.mode", "")
		e.besideDraft = true
		return e
	}},

	verdictRow{name: "a move without the site's rolled-back rule", effect: "may_open", setUp: moveAfterRollback(`http.host == "wiki.example.com" && http.path == "/private"`)},
	verdictRow{name: "a move without the zone's rolled-back rule", setUp: moveAfterRollback(`http.path == "/private"`)},

	verdictRow{name: "a site in place of a mail sender", effect: "spf_sender_lost", setUp: siteOverSender("v=spf1 a mx -all")},
	verdictRow{name: "a site beside a listed sender", setUp: siteOverSender("v=spf1 a ip4:192.0.2.0/24 -all")},
	verdictRow{name: "a site at a name that sends no mail", setUp: siteOverSender("v=spf1 -a a:mail.example.net ~all")},
)

func TestTheHintKeepsAMailSenderAuthorised(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := startVerdictFleet(t, verdictRow{})
		v.succeeds("record add example.com hr TXT token=1")
		add := siteOverSender("v=spf1 +a mx -all")(v).commandLine()

		_, hints := v.gdn(exitError, words(add)...)
		wantText(t, synced(v, verdictEdit{edit: strings.TrimSuffix(add, " --now")})(nil).text, "add the old address of hr.example.com to its SPF policy")
		v.takes(remedy.KeepNames, hints)
		v.matches("record list example.com --type TXT", `v=spf1 ip4:192.0.2.10 \+a mx -all`, "token=1")
		v.succeeds(add)
	})
}

// An undo or a rollback restores a mistake that was accepted earlier, and must not ask about it again.
func TestAWayBackNeedsNoConsentToAnOldMistake(t *testing.T) {
	for _, wayBack := range []string{"undo v3", "rollback 2 --safe", "rollback 2 --emergency"} {
		t.Run(wayBack, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				v := startVerdictFleet(t, verdictRow{})
				v.succeeds(v.setRule(`http.path == "/private/*"`, "block"))
				v.succeeds("site set wiki.example.com --request-header X-Client:$remote_addr")
				v.Publish()
				v.consents(v.setRule(`http.path == "/private"`, "log"))
				v.succeeds("site set wiki.example.com --request-header X-Client:edge")
				v.Publish()

				v.succeeds(wayBack)
				v.matches("site set wiki.example.com --body-limit 1MiB --dry-run --now", "!needs consent")
			})
		})
	}
}

func TestOneConsentCoversManyMistakes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := startVerdictFleet(t, verdictRow{})
		origin := v.Origin("page")
		for i := range 30 {
			v.succeeds(fmt.Sprintf("site add s%d.example.com --no-tls --origin %s --path /admin --respond no --status 403", i, origin))
		}
		v.succeeds("apply --safe" + v.isRefused("apply --safe", "10 more protections"))
		v.strangerGets("http://s29.example.com/admin", http.StatusForbidden)
	})
}

func TestOnlyTheFirstHtaccessFilesAreNamed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v := startVerdictFleet(t, verdictRow{})
		var files []string
		for i := range 25 {
			files = append(files, fmt.Sprintf("d%02d/.htaccess", i), "Require all denied")
		}
		add := newFiles(files...)(v).commandLine()

		accept := v.isRefused(add, "/d19/.htaccess")
		if n := len(sortedSet(words(accept))); n != 20 {
			t.Errorf("got %d effects, want 20", n)
		}
		v.succeeds(add + accept)
	})
}
