package fleettest_test

import (
	"regexp"
	"strings"
	"testing"
)

func TestOrdinaryEditsOfTwoPeopleMeetNoQuestion(t *testing.T) {
	// There are few samples, and a list comes before its rule.
	expected := regexp.MustCompile(`warning: .* (matched none of|No rule uses this list).*`)
	simulate(t, func(t *testing.T) {
		w := startQuietWiki(t)
		w.succeeds("workspace admin-publish Acme on")
		people := []fleet{w.colleague("ann", "admin"), w.colleague("bob", "admin")}
		origin := func(page string) string { return " --origin http://" + w.Origin(page) }
		list := func(items string) string { return "list set example.com banned --now " + w.fileWith(items) }
		const (
			setShop = "site set shop.example.com --now "
			scanner = `block http.path.startsWith("/wp-")`
			banned  = `block in_list(ip.src, "banned")`
			git     = `block http.path.startsWith("/.git/")`
		)
		// Ann makes the first of each pair, and Bob the second.
		edits := []string{
			"site add shop.example.com --no-tls --now" + origin("shop"), "site add blog.example.com --no-tls --now" + origin("blog"),
			setShop + "--response-header X-Team:shop", setShop + "--origin-timeout 90s",
			setShop + "--request-header X-Client:edge", "site set blog.example.com --now --body-limit 1MiB",
			setShop + "--path /api" + origin("api"), setShop + "--path /robots.txt --respond none --status 200",
			setShop + "--path /staff --htpasswd " + w.passwordFile(), setShop + "--path /crm --forward-auth " + w.authService() + "/verify",
			setShop + "--path /xmlrpc.php --respond no --status 403", setShop + "--path /offers.pdf --respond gone --status 410",
			setShop + "--maintenance", setShop + "--maintenance=false",
			"site set blog.example.com --now" + origin("blog"), "site set blog.example.com --now --redirect-from news.example.com",
			"record add example.com mail A 192.0.2.25 --now", "record add example.com mail AAAA 2001:db8::25 --now",
			"record add example.com note TXT one --now", "record set example.com note TXT two --now",
			"record add example.com vpn A 192.0.2.30 --publish --wait", "record set example.com vpn A 192.0.2.31 --publish --wait",
			"record add example.com ftp CNAME vpn.example.com. --now", "record rm example.com note TXT --now",
			list("192.0.2.1\n"), list("192.0.2.1\n192.0.2.2\n"),
			w.customRules(scanner), w.customRules(scanner, banned),
			w.customRules(scanner, banned, git), list("192.0.2.1\n192.0.2.2\n192.0.2.3\n"),
			"record add example.com one TXT saved", "record add example.com two TXT live --now",
			"apply --safe --zone example.com", "record add example.com three TXT mistake",
			"site add docs.example.com --no-tls --now" + origin("docs"), "discard example.com",
			"site set docs.example.com --response-header X-Team:docs", "record add example.com four TXT live --now",
			"apply --safe --zone example.com", "site set docs.example.com --now --origin-timeout 2m",
		}
		for i, edit := range edits {
			out := people[i%2].atTerminal(exitGood, strings.NewReader(""), words(edit)...)
			out = expected.ReplaceAllString(out, "")
			if strings.Contains(out, "[y/N]") || strings.Contains(out, "warning:") {
				t.Errorf("gdn %s:\n%s", edit, out)
			}
		}
	})
}
