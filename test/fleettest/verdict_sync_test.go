package fleettest_test

import (
	"encoding/base64"
	"fmt"
	"net/http"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
)

// A syncStory is a sync, an edit outside the file, and a merge. The merge also changes a TXT record.
type syncStory struct {
	// options belongs to the site www, and more to the rest of the file. Both commits have them, unless
	// direct changes them.
	options, more string
	direct        func(r *repository, next *syncStory)

	// A stranger who requests path gets the status before after a refusal, and after once the merge is live.
	path          string
	before, after int
	check         func(r repository, isDone bool)
}

func (s syncStory) setUp(v *verdictFleet) verdictEdit {
	r := repository{fleet: v.fleet, dir: v.t.TempDir(), origin: v.Origin("from git")}
	r.writeWWW("1", s.options, s.more)
	r.intends("sync --now -f " + r.dir)
	next := s
	s.direct(&r, &next)
	r.writeWWW("2", next.options, next.more)

	return verdictEdit{
		command: "sync --now -f " + r.dir,
		send: func(accept []string) error {
			_, err := r.API.Sync(v.t.Context(), r.request(true, accept...))
			return err
		},
		url: wwwURL + s.path, before: s.before, after: s.after,
		check: func(isDone bool) {
			r.answers("v.example.com", dns.TypeTXT, map[bool]string{false: "1", true: "2"}[isDone])
			if s.check != nil {
				s.check(r, isDone)
			}
		},
	}
}

func syncRow(name, effect string, s syncStory) verdictRow {
	return verdictRow{name: name, effect: effect, isFirst: true, setUp: s.setUp}
}

func runsCommand(command string) func(*repository, *syncStory) {
	return func(r *repository, _ *syncStory) { r.intends(command) }
}

// deployStory moves the site, and then lets commit change the file.
func deployStory(pageAfter string, commit func(r *repository, next *syncStory, deployed string)) syncStory {
	return syncStory{
		direct: func(r *repository, next *syncStory) { commit(r, next, r.moveWWW("deployed")) },
		before: http.StatusOK, after: http.StatusOK,
		check: func(r repository, isDone bool) {
			if isDone {
				r.serves("2", pageAfter)
			} else {
				r.serves("1", "deployed")
			}
		},
	}
}

const (
	logRule    = `{expression: 'http.path == "/x"', action: log}`
	officeRule = `{expression: 'http.path == "/hr" && ip.src != ip("198.51.100.%d")', action: block}`
	limitRule  = `{expression: 'http.path == "/login"', action: rate_limit, parameters: {limit: %d, period: 1m}}`
)

func rulesInFile(phase, rules string) string { return "rulesets: {" + phase + ": [" + rules + "]}" }

// ruleStory replaces the file's rules of a phase directly.
func ruleStory(phase, inFile, direct string, before, after int) syncStory {
	return syncStory{
		more: rulesInFile(phase, inFile), path: "hr", before: before, after: after,
		direct: func(r *repository, _ *syncStory) {
			r.intends("rules set example.com " + phase + " " + r.fileWith("rules: ["+direct+"]") + " --now")
		},
	}
}

const (
	hrPathBlock      = `{expression: 'http.path == "/hr"', action: block}`
	widerHRPathBlock = `{expression: 'http.path == "/hr" || ip.src == ip("198.51.100.2")', action: block}`
	allowPosts       = `{expression: 'http.method == "POST"', action: allow}`
)

// mergedRuleStory replaces the custom rules directly with some that block /hr. The merged file has next.
func mergedRuleStory(inFile, direct, next string, after int) syncStory {
	s := ruleStory("custom", inFile, direct, http.StatusForbidden, after)
	setRules := s.direct
	s.direct = func(r *repository, merged *syncStory) {
		setRules(r, merged)
		merged.more = rulesInFile("custom", next)
	}
	return s
}

const homeCheck = "settings: {checks: {home: {url: '" + wwwURL + "'}}}"

// checkStory declares the check home directly. The merged file has next.
func checkStory(inFile, next string) syncStory {
	return syncStory{
		more: inFile, before: http.StatusOK, after: http.StatusOK,
		direct: func(r *repository, merged *syncStory) {
			r.intends("check add example.com home " + wwwURL + " 200 --now")
			merged.more = next
		},
	}
}

const (
	onlyAnn   = `auth: {users: {ann: "` + staffHash + `"}}`
	annAndBob = `auth: {users: {ann: "` + staffHash + `", bob: "` + staffHash + `"}}`
)

// bobStory takes Bob's access away, although the merged file has him.
func bobStory(remove func(r *repository)) syncStory {
	return syncStory{
		options: annAndBob, direct: func(r *repository, _ *syncStory) { remove(r) },
		before: http.StatusUnauthorized, after: http.StatusUnauthorized,
		check: func(r repository, isDone bool) {
			bob := "Basic " + base64.StdEncoding.EncodeToString([]byte("bob:password"))
			resp, _, err := r.Nodes[0].Request(wwwURL, "Authorization", bob)
			r.Must(resp, err)
			if isAdmitted := resp.StatusCode == http.StatusOK; isAdmitted != isDone {
				r.t.Errorf("Bob gets %s", resp.Status)
			}
		},
	}
}

var _ = verdictRows(
	syncRow("a file that ends a pause", "reverses_pause", syncStory{
		options: "maintenance: false", direct: runsCommand(pauseWWW), before: http.StatusServiceUnavailable, after: http.StatusOK,
	}),
	syncRow("a file without a maintenance key", "", syncStory{direct: runsCommand(pauseWWW), after: http.StatusServiceUnavailable}),
	syncRow("a file that ends its own pause", "", syncStory{
		options: "maintenance: true", direct: func(_ *repository, next *syncStory) { next.options = "maintenance: false" }, after: http.StatusOK,
	}),

	syncRow("a file that reverses a deploy", "reverses_deploy", deployStory("from git", func(*repository, *syncStory, string) {})),
	syncRow("a file that ignores the origins", "", deployStory("deployed", func(_ *repository, next *syncStory, _ string) {
		next.more = "ignore_origins: [www]"
	})),
	syncRow("a file that has the deploy", "", deployStory("deployed", func(r *repository, _ *syncStory, deployed string) { r.origin = deployed })),
	syncRow("a file that moves its own site", "", syncStory{
		direct: func(r *repository, _ *syncStory) { r.origin = r.Origin("next") }, after: http.StatusOK,
		check: func(r repository, _ bool) { r.serves("2", "next") },
	}),
	verdictRow{name: "a file that moves a path back", effect: "reverses_move", isFirst: true, setUp: func(v *verdictFleet) verdictEdit {
		return syncStory{
			options: "paths: {/api: {origins: http://" + v.Origin("api") + "}}",
			direct:  runsCommand("site set www.example.com --now --path /api --origin http://" + v.Origin("api")),
			before:  http.StatusOK, after: http.StatusOK,
		}.setUp(v)
	}},

	syncRow("a file without a new block", "reverses_protection",
		ruleStory("custom", logRule, logRule+", "+fmt.Sprintf(officeRule, 9), http.StatusForbidden, http.StatusOK)),
	syncRow("a file with an older block", "reverses_protection",
		ruleStory("custom", fmt.Sprintf(officeRule, 9), fmt.Sprintf(officeRule, 10), http.StatusForbidden, http.StatusForbidden)),
	syncRow("a file that widens a new block", "", mergedRuleStory(logRule, hrPathBlock, widerHRPathBlock, http.StatusForbidden)),
	syncRow("a file that widens a block again", "reverses_protection",
		mergedRuleStory(widerHRPathBlock, hrPathBlock, widerHRPathBlock, http.StatusForbidden)),
	syncRow("a file that narrows a new block", "reverses_protection", mergedRuleStory(logRule, widerHRPathBlock, hrPathBlock, http.StatusForbidden)),
	syncRow("a file that widens a block behind an allow rule", "reverses_protection",
		mergedRuleStory(allowPosts, hrPathBlock+", "+allowPosts, allowPosts+", "+widerHRPathBlock, http.StatusForbidden)),
	syncRow("a file with an older rate limit", "reverses_protection",
		ruleStory("ratelimit", fmt.Sprintf(limitRule, 100), fmt.Sprintf(limitRule, 10), http.StatusOK, http.StatusOK)),
	syncRow("a file that raises its own rate limit", "", syncStory{
		more: rulesInFile("ratelimit", fmt.Sprintf(limitRule, 10)), after: http.StatusOK,
		direct: func(_ *repository, next *syncStory) {
			next.more = rulesInFile("ratelimit", fmt.Sprintf(limitRule, 100))
		},
	}),
	syncRow("a file without a new log rule", "",
		ruleStory("custom", logRule, logRule+`, {expression: 'http.path == "/y"', action: log}`, http.StatusOK, http.StatusOK)),
	syncRow("a file with a block that was lifted", "",
		ruleStory("custom", logRule+", "+fmt.Sprintf(officeRule, 9), logRule, http.StatusOK, http.StatusForbidden)),

	syncRow("a file without a new check", "reverses_protection", checkStory("", "")),
	syncRow("a file with an older check", "reverses_protection", checkStory(homeCheck, homeCheck)),
	syncRow("a file that has the new check", "", checkStory("", "settings: {checks: {home: {url: '"+wwwURL+"', status: 200}}}")),
	syncRow("a file that removes its own check", "", syncStory{
		more: homeCheck, after: http.StatusOK,
		direct: func(r *repository, next *syncStory) {
			r.intends("settings set example.com check_interval=5m --now")
			next.more = ""
		},
	}),

	syncRow("a file without a new password", "reverses_protection", syncStory{
		direct: func(r *repository, _ *syncStory) { r.intends("site set www.example.com --now" + passwordFlag(r.t)) },
		before: http.StatusUnauthorized, after: http.StatusOK,
	}),
	syncRow("a file with a removed user", "readmits_user", bobStory(func(r *repository) {
		r.editWWW(func(c *client.SiteConfig) { delete(c.Auth.Users, "bob") })
	})),
	syncRow("a file with a user whom git removed", "", bobStory(func(r *repository) {
		r.writeWWW("1", onlyAnn, "")
		r.intends("sync --now -f " + r.dir)
	})),

	syncRow("a file without a new option", "", syncStory{direct: runsCommand("site set www.example.com --body-limit 5MiB --now"), after: http.StatusOK}),
	syncRow("a file with an older record", "", syncStory{direct: runsCommand("record set example.com v TXT other --now"), after: http.StatusOK}),
	syncRow("a file without a new record", "prune_required", syncStory{
		direct: runsCommand("record add example.com note TXT hello --now"), before: http.StatusOK, after: http.StatusOK,
	}),
)
