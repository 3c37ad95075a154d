package fleettest_test

import (
	"net/http"
	"strings"
	"testing"
)

// declines runs a command at a terminal, which must publish nothing once its question is declined.
func (f fleet) declines(command string, patterns ...string) {
	f.t.Helper()
	out := f.atTerminal(exitError, strings.NewReader("n\n"), strings.Fields(command)...)
	wantText(f.t, out, append(patterns, "nothing was published")...)
}

func TestNowAsksAboutASignInThatAdmitsStrangers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		add := "site add --no-tls --now --origin " + f.Origin("private")
		forward := " --forward-auth " + f.authService()
		f.declines(add+" hr.example.com"+forward+"/health", "admits a stranger", "GET /,")
		f.declines(add+" hr.example.com --path /pay"+forward+"/health", "admits a stranger", "GET /pay")
		f.strangerGets("http://hr.example.com/", http.StatusNotFound)
		working := f.agrees(0, strings.Fields(add+" a.example.com"+forward+"/verify")...)
		wantText(t, working, "visitors of a.example.com must sign in")

		accepting := func(command string) string { return command + f.isRefused(command) }
		f.matches(accepting(add+" b.example.com"+forward+"/health"), "anyone can reach b.example.com", "!must sign in")
		f.strangerGets("http://b.example.com/", http.StatusOK)
		f.matches(accepting(add+" c.example.com --path /pay"+forward+"/health"), "anyone can reach c.example.com", "!except under")
		f.matches(accepting(add+" d.example.com"+forward+"/hang"), "it is unknown who can reach d.example.com", "!must sign in")
	})
}

func TestNowAsksOnlyAboutANewRuleThatCannotMatch(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		const useless, ban = `{expression: 'http.path.startsWith("admin")', action: block}`, `{expression: 'ip.src == ip("203.0.113.7")', action: block}`
		set := func(rules string) string {
			return "rules set example.com custom --now " + f.fileWith("rules: ["+rules+"]")
		}
		wantText(t, f.agrees(1, strings.Fields(set(useless))...), "can never match")
		f.matches(set(useless+", "+ban), "!can never match")
		f.matches(set(ban+", "+useless), "!can never match")
		f.matches(set(`{expression: "true", action: log, enabled: false}, `+useless+", "+ban), "!can never match")
		f.matches("record add example.com note TXT 1 --now", "!can never match")
		f.matches(set(useless+`, {expression: 'http.path.startsWith("admin")', action: log}, `+ban), "rule 2 of custom", "!rule 1 of custom")
	})
}
