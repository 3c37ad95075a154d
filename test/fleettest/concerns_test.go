package fleettest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// These tests check that a command prints what concerns its edit, and nothing else.

// customRules returns the command that publishes a rule for each line of the form "ACTION EXPRESSION".
func (f fleet) customRules(lines ...string) string {
	text := "rules:\n"
	for _, line := range lines {
		action, expression, _ := strings.Cut(line, " ")
		text += "- action: " + action + "\n  expression: '" + expression + "'\n"
	}
	return "rules set example.com custom " + f.fileWith(text) + " --now"
}

// startQuietWiki is like startWiki, but its node gives no cause for a warning.
func startQuietWiki(t *testing.T) fleet {
	f := startFleet(t, 1, withoutDNS)
	f.succeeds("site add wiki.example.com --no-tls --now --origin " + f.Origin("wiki"))
	f.crowd(5, "GET", wikiURL)
	return f
}

func (f fleet) passwordFile() string {
	return f.fileWith("ann:$2a$10$" + strings.Repeat("a", 53) + "\n")
}

func TestAnEditRepeatsNoOlderWarning(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startQuietWiki(t)
		f.succeeds("site add shop.example.com --no-tls --now --origin " + f.Origin("shop"))
		f.matches("site set shop.example.com --maintenance --now", "!warning")
		f.matches("record add example.com old CNAME gone.example.com. --now", "warning: .*record old CNAME")
		f.matchesWithConsent(f.customRules(`block http.path.startsWith("admin")`), "warning: .*rule 1 of custom")
		f.succeeds("record add example.com two TXT a --ttl 60")
		f.succeeds("record add example.com two TXT b --ttl 90")
		f.matches("apply --safe", "several TTLs")

		f.RestartControl()
		f.reports(map[string]any{"cohort": true, "stale": false})
		f.matches("record add example.com note TXT 1 --now", "!warning")
		f.matches("undo LAST", "!warning: example.com: (record|rule|load)")
		f.succeeds("record add example.com note TXT 2")
		f.matches("apply --safe", "!warning")
		f.matches("status", "record old CNAME", "in maintenance")

		// The warning is about another record than the edited one, but it is new.
		f.succeeds("record add example.com host A 192.0.2.7 --now")
		f.matches("record add example.com alias CNAME host.example.com. --now", "!warning")
		f.matches("record rm example.com host A --now", "warning: .*record alias CNAME", "!record old CNAME")
		f.matches("record set example.com old CNAME gone.example.com. --ttl 60 --now", "warning: .*record old CNAME")
	})
}

func TestAnEditRepeatsTheWarningsOfWhatItEdits(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startQuietWiki(t)
		f.succeeds("site add shop.example.com --no-tls --maintenance --now --origin " + f.Origin("shop"))
		f.matches("site set shop.example.com --now --origin "+f.Origin("new shop"), "in maintenance")
		f.matches("site set wiki.example.com --now --response-header X-A:b", "!in maintenance")

		setList := func(name, items string) string { return "list set example.com " + name + " --now " + f.fileWith(items) }
		f.succeeds(setList("banned", "192.0.2.1\n"))
		f.succeeds(setList("office", "192.0.2.2\n"))
		const ban, office = `block http.path.startsWith("login") && in_list(ip.src, "banned")`, `allow in_list(ip.src, "office")`
		f.consents(f.customRules(office, ban))
		f.matches(setList("office", "192.0.2.3\n"), "!can never match")
		f.matches(setList("banned", "192.0.2.4\n"), "can never match")
		f.matches(f.customRules(office, ban+` && http.method == "POST"`), "can never match")
	})
}

func TestAnApplyWarnsOfASavedPause(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startQuietWiki(t)
		f.succeeds("site add shop.example.com --no-tls --now --origin " + f.Origin("shop"))
		f.succeeds("site set shop.example.com --maintenance")
		f.matches("apply --safe", "warning: .*in maintenance")
	})
}

func TestOnlyAProtectionWarnsThatItMatchedNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startQuietWiki(t)
		const set = "site set wiki.example.com --now "
		redirect := "rules:\n- action: redirect\n  expression: http.path == '/moved'\n  parameters: {location: /, status: 301}\n"
		for _, command := range []string{
			set + "--path /api --origin " + f.Origin("api"),
			set + "--path /v2 --strip --stream --origin " + f.Origin("v2"),
			set + "--path /old --redirect /new",
			set + "--path /faq --status 301 --respond /help",
			set + "--path /robots.txt --respond none",
			set + "--redirect-from wk.example.com",
			"rules set example.com redirect --now " + f.fileWith(redirect),
		} {
			f.crowd(5, "GET", wikiURL)
			f.matches(command, "!warning")
		}
		users := f.passwordFile()
		for _, command := range []string{
			set + "--path /admn --htpasswd " + users,
			set + "--path /staf --htpasswd " + users + " --origin " + f.Origin("staff"),
			set + "--path /uplod --body-limit 1MiB --origin " + f.Origin("uploads"),
			set + "--path /secret.txt --status 403 --respond no",
			set + "--path /api --origin " + f.Origin("later api"),
			f.customRules(`block http.path == "/admn"`),
		} {
			f.crowd(5, "GET", wikiURL)
			f.matches(command, "warning: .*(matched none|not compared)")
		}
	})
}

func TestNowMarksAnEditThatCanInterruptTraffic(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startQuietWiki(t)
		f.matches("record add example.com vpn A 192.0.2.9 --now", `(?m)^vpn.example.com: added A`)
		f.matches("record rm example.com vpn A --now", `(?m)^! vpn.example.com: removed A`)

		var logs []string
		for _, path := range []string{"/a", "/b", "/c", "/d", "/e"} {
			logs = append(logs, `log http.path == "`+path+`"`)
		}
		f.succeeds(f.customRules(logs...))
		f.matches(f.customRules(`block http.path.startsWith("/api")`), `(?m)^! example.com custom rules: rule 1 expression .*/api.*action log → block`)
	})
}

func TestNowNamesTheRulesThatAFileRemoves(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startQuietWiki(t)
		var many []string
		for i := range 13 {
			many = append(many, fmt.Sprintf(`block http.path == "/%d"`, i))
		}
		f.succeeds(f.customRules(many...))
		stale := f.customRules(`block http.path == "/.env"`)
		f.succeeds(stale + f.isRefused(stale, `http.path == "/9"`, "3 more rules"))

		// The control plane stores these with other spaces and quotes.
		f.succeeds("rules rm example.com custom --now")
		f.succeeds("rules set example.com custom --now " + f.fileWith(`rules: [{action: block, expression: "http.path=='/.svn'"}]`))
		f.succeeds(f.customRules(`block http.path=="/.svn"`, `log http.path == "/new"`))
	})
}

func TestStatusOmitsAcceptedAuthentication(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startQuietWiki(t)
		users := f.passwordFile()
		for _, host := range []string{"crm", "shop", "hr"} {
			f.succeeds("site add " + host + ".example.com --no-tls --now --origin " + f.Origin(host))
			f.crowd(5, "GET", "http://"+host+".example.com/")
		}
		f.consents("site set wiki.example.com --now --htpasswd", users)
		f.consents("site set crm.example.com --now --forward-auth", f.authService()+"/verify")
		f.matches("status", "!harm was", "!gdn undo")
		f.matches("change show "+f.lastChange().ID, "accept")

		// Other harm in the same change is still listed.
		f.succeeds("site set hr.example.com --htpasswd " + users)
		f.block(`http.host == "shop.example.com"`)
		f.consents("apply --safe")
		f.matches("status", "Harm was predicted", "shop.example.com: .*blocked", "gdn undo", "!wiki.example.com: ")
		f.consents("site set wiki.example.com --now --path /share --public")
		f.matches("status", "accepted: wiki.example.com: ")
	})
}

func TestASavedEditSaysHowToPublishAlone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		o := startOffice(t)
		const advice = "not live yet: without --now, an edit joins the zone's draft; gdn plan -v --zone example.com shows all that gdn apply --safe --zone example.com would publish"
		for _, command := range []string{
			"site set wiki.example.com --body-limit 5MiB", "settings set example.com compression=off", "list set example.com office " + o.fileWith("192.0.2.1\n"),
		} {
			o.matches(command, advice)
		}
		// Scripts read the output of these.
		for _, verb := range []string{"add", "set", "rm"} {
			o.matches("record "+verb+" example.com a TXT 1", "!not live")
		}
		for _, verb := range []string{"add", "set", "rm"} {
			wantText(t, o.atTerminal(exitGood, strings.NewReader(""), "record", verb, rig.Zone, "b", "TXT", "1"), advice)
		}
		o.matches("plan -v --zone example.com", "5MiB", "!anns-idea")
		o.succeeds("apply --safe --zone example.com")
		o.wantOthersUntouched()

		editor := o.colleague("ed", "editor")
		editor.matches("site set wiki.example.com --body-limit 6MiB", "not live yet: .*gdn status", "!--now", "!gdn (plan|apply)")
		editor.matches("status", "example.com")
	})
}

func TestUnsettingAUserNamesItsPaths(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startQuietWiki(t)
		hash := ":$2a$10$" + strings.Repeat("a", 53) + "\n"
		users := f.fileWith("ann" + hash + "bob" + hash)
		f.succeeds("site set wiki.example.com --now --path /admin --htpasswd " + users + " --path /staff --htpasswd " + users)
		refusal := f.refusal("site set wiki.example.com --now --unset user=ann")
		wantText(t, refusal, `"ann" is not set here, but is a user of /admin`, "/staff")
		f.succeeds("site set wiki.example.com --now " + f.lineAfter("there, write ", refusal))
		f.matches("site show wiki.example.com", "bob", "!ann")
		wantText(t, f.refusal("site set wiki.example.com --now --unset user=bob"), "add another first; then write --path /admin")
		wantText(t, f.refusal("site set wiki.example.com --now --path /admin --unset user=bob"), "with --path /admin --unset user")
		f.matches("site set wiki.example.com --now --unset user", "note: .*passwords of /admin.*/staff")
	})
}
