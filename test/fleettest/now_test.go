package fleettest_test

import (
	"cmp"
	"context"
	"encoding/base64"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/wat"
)

// A sharedWiki is the wiki with two admins who may publish.
type sharedWiki struct {
	fleet
	ann, bob fleet
}

const (
	headerNow  = setWiki + "--response-header X-Team:web --now"
	exitQueued = 5
)

func withSharedWiki(t *testing.T, test func(sharedWiki)) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		f.succeeds("workspace admin-publish Acme on")
		test(sharedWiki{fleet: f, ann: f.colleague("ann", "admin"), bob: f.colleague("bob", "admin")})
	})
}

// attempt runs a command that may fail. change, if not nil, adapts its environment.
func (f fleet) attempt(ctx context.Context, command string, change func(*cli.Env)) (exit int, output string) {
	var out strings.Builder
	env := cli.Env{
		Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out, Transport: f.HTTP.Transport,
		Environ: []string{"GUARDYN_API_URL=" + f.URL, "GUARDYN_TOKEN=" + cmp.Or(f.token, f.Token)},
	}
	if change != nil {
		change(&env)
	}
	exit = cli.Run(ctx, strings.Fields(command), env)
	return exit, out.String()
}

// fileWith returns the name of a new file.
func (f fleet) fileWith(text string) string {
	name := filepath.Join(f.t.TempDir(), "input.yaml")
	f.Must(nil, os.WriteFile(name, []byte(text), 0o600))
	return name
}

// leavesPlan runs a command that must fail with an exit code, and leave the plan as it was.
func (f fleet) leavesPlan(exit int, command string, more ...string) string {
	f.t.Helper()
	operator := fleet{Fleet: f.Fleet, t: f.t}
	before := operator.savedPlan()
	stdout, stderr := f.gdn(exit, append(strings.Fields(command), more...)...)
	if after := operator.savedPlan(); after != before {
		f.t.Errorf("gdn %s has changed the plan from\n%s\nto\n%s", command, before, after)
	}
	return stdout + stderr
}

// enqueue leaves an edit in the queue of a frozen fleet.
func (f fleet) enqueue(command string) (id string) {
	f.t.Helper()
	f.gdn(exitQueued, strings.Fields(command+" --now --timeout 1s")...)
	return f.lastChange().ID
}

func (f fleet) wantWikiHeader(name, want string) {
	f.t.Helper()
	resp, _, err := f.Nodes[0].Request(wikiURL)
	f.Must(resp, err)
	if got := resp.Header.Get(name); got != want || resp.StatusCode != http.StatusOK {
		f.t.Errorf("got status %d with %s %q, want 200 with %q", resp.StatusCode, name, got, want)
	}
}

func TestNowKeepsColleaguesApart(t *testing.T) {
	for name, task := range map[string]func(sharedWiki){
		"a saved pause": func(w sharedWiki) {
			w.succeeds("zone create other.example")
			w.succeeds("record add other.example @ TXT first --now")
			w.ann.succeeds(setWiki + "--maintenance")
			w.bob.succeeds("record add other.example t TXT bob --now")
			w.bob.succeeds("record add example.com t TXT bob --now")
			w.bob.succeeds(setWiki + "--now --origin " + w.Origin("moved"))
			w.answers("t.other.example", dns.TypeTXT, "bob")
			wantText(w.t, w.strangerGets(wikiURL, http.StatusOK), "moved")
			w.matches("plan -v", "maintenance", "ann@example.com", "!bob")
		},
		"a reverted move": func(w sharedWiki) {
			w.succeeds("settings set example.com no_compare=on --now")
			w.ann.leavesPlan(exitReverted, setWiki+"--now --origin "+rig.Refused)
			w.matches("history --zone example.com --show "+w.lastChange().ID, rig.Refused)
			w.bob.succeeds(headerNow)
			w.wantWikiHeader("X-Team", "web")
			w.wantNoDraft()
		},
		"a cancelled site": func(w sharedWiki) {
			w.succeeds("change freeze -m release")
			w.ann.enqueue("site add new.example.com --no-tls --origin " + w.Origin("new"))
			w.ann.succeeds("undo")
			w.succeeds("change resume")
			w.ann.succeeds(headerNow)
			w.strangerGets("http://new.example.com/", http.StatusNotFound)
			w.wantNoDraft()
		},
		"an invalid rule": func(w sharedWiki) {
			w.ann.succeeds("rules set example.com custom " + w.fileWith(`rules: [{expression: 'in_list(ip.src, "absent")', action: block}]`))
			w.refusal("plan")
			w.bob.succeeds(setWiki + "--maintenance --now")
			w.strangerGets(wikiURL, http.StatusServiceUnavailable)
			w.matches("rules show example.com custom", "absent")
		},
		"a dead origin": func(w sharedWiki) {
			wantText(w.t, w.ann.leavesPlan(exitError, setWiki+"--now --origin "+rig.Refused), "no working origin")
			w.bob.succeeds(headerNow)
			w.wantWikiHeader("X-Team", "web")
			w.wantNoDraft()
		},
		"a refused header": func(w sharedWiki) {
			const name = "Content-Security-Policy"
			w.ann.leavesPlan(exitError, setWiki+"--now --response-header "+name+":sandbox")
			w.ann.succeeds(setWiki + "--now --response-header " + name + "-Report-Only:sandbox")
			w.wantWikiHeader(name, "")
			w.wantWikiHeader(name+"-Report-Only", "sandbox")
		},
	} {
		t.Run(name, func(t *testing.T) { withSharedWiki(t, task) })
	}
}

func TestNowPublishesEachKindOfEditOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startUploadFleet(t)
		f.succeeds("record add example.com idea TXT draft")
		origin, cert := f.Origin("app"), f.issue(40, "www.example.com")
		module, err := wat.WAGI(`(memory 1) (func (export "_start"))`)
		f.Must(nil, err)
		withPassword := func(env *cli.Env) { env.Stdin = strings.NewReader("secret\n") }
		for _, command := range []string{
			"site add app.example.com --no-tls --origin " + origin,
			"site add hr.example.com --no-tls --user al --origin " + origin,
			"site set app.example.com --path /admin --user al",
			"site rm hr.example.com",
			"record add example.com t TXT one",
			"record set example.com t TXT two three",
			"record rm example.com t TXT two",
			"record rm example.com t TXT",
			"check add example.com home http://app.example.com/",
			"check rm example.com home",
			"list set example.com banned " + f.fileWith("kind: ip\nitems: [198.51.100.9]"),
			"list rm example.com banned",
			"rules set example.com custom " + f.fileWith(`rules: [{expression: 'http.path == "/x"', action: block, description: why}]`),
			"rules rm example.com custom",
			"pool set example.com spare " + f.fileWith("origins: [{name: a, address: '"+origin+"'}]"),
			"pool tls example.com spare --cert " + cert.cert + " --key " + cert.key,
			"pool tls example.com spare --ca " + cert.cert,
			"pool tls example.com spare --no-cert",
			"balancer set example.com lb " + f.fileWith("pools: [spare]"),
			"balancer rm example.com lb",
			"pool rm example.com spare",
			"function set example.com hello " + f.fileWith("module: "+base64.StdEncoding.EncodeToString(module)),
			"function rm example.com hello",
			"cache set example.com " + f.fileWith("heuristic_freshness: true"),
			"settings set example.com trace_sampling=50%",
			"settings set example.com --file " + f.fileWith("trace_sampling: 20%"),
			cert.save(),
			"tls add example.com m --managed",
			"tls set example.com m " + f.fileWith("{managed: true, challenge: dns-01}"),
			"tls rm example.com m",
			"sync -f " + f.fileWith("zone: file.example\nrecords: {t: {TXT: [x]}}"),
		} {
			exit, out := f.attempt(t.Context(), command+" --now", withPassword)
			if exit != exitGood || !strings.Contains(out, "is live on 1 node") {
				t.Errorf("gdn %s: exit code %d:\n%s", command, exit, out)
			}
			published := f.lastChange().ID
			exit, out = f.attempt(t.Context(), command+" --now", withPassword)
			// As without the flag, removing something absent is an error.
			if fails := exit != exitGood; f.lastChange().ID != published || fails != strings.Contains(command, " rm ") {
				t.Errorf("repeated gdn %s: exit code %d:\n%s", command, exit, out)
			}
			f.matches("plan", "idea", `\b1 change`)
		}
		f.answers("idea.example.com", dns.TypeTXT)
		f.strangerGets("http://app.example.com/admin", http.StatusUnauthorized)
	})
}

func TestNowStartsAnInstallationAndSaysWhoCanReachASite(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		f.succeeds("cluster set name_servers=ns1.example.net")
		add := "site add --no-tls --now --origin " + f.Origin("page")
		f.matches(add+" www.first.example --dry-run", "nothing was changed")
		f.matches("zone list", "!first.example")
		f.matches(add+" www.first.example", "v1 is live", "a first version gets no replay", "anyone can reach www.first.example\n")
		f.strangerGets("http://www.first.example/", http.StatusOK)
		f.answers("first.example", dns.TypeNS, "ns1.example.net.")
		f.matches(add+" a.first.example"+passwordFlag(t), "visitors of a.first.example need a password", "a stranger gets 401")
		f.matches(add+" b.first.example --path /admin"+passwordFlag(t), "anyone can reach b.first.example, except under /admin")
		f.succeeds("rules set first.example custom --now " + f.fileWith(`rules: [{expression: 'http.host == "c.first.example"', action: block}]`))
		f.matches(add+" c.first.example", "custom rule 1 blocks strangers at c.first.example/", "!anyone")
		f.matches(add+" d.first.example", "anyone can reach")
		f.matches("plan", "!first.example")
	})
}

func TestNowLeavesNoEmptyZone(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startWiki(t, database)
		f.leavesPlan(exitError, "site add www.new.example --no-tls --now --files /absent")
		put := &client.SiteEdit{Host: "www.new.example", Config: client.SiteConfig{Files: "/absent"}}
		_, err := f.API.PublishEdit(t.Context(), client.Edit{PutSite: put})
		wantCode(t, err, "problems")
		f.wantNoDraft()

		f.succeeds("change freeze -m release")
		add := "site add www.new.example --no-tls --origin " + f.Origin("new")
		f.succeeds("undo " + f.enqueue(add))
		f.matches("zone list", "!new.example")
		f.wantNoDraft()

		waiting := f.enqueue(add)
		f.succeeds("record add new.example idea TXT draft")
		f.succeeds("undo " + waiting)
		f.matches("record list new.example", "idea", "!www")
	})
}

// onQuestion is a keyboard that runs a function for the answer.
type onQuestion func() string

func (answer onQuestion) Read(p []byte) (int, error) { return copy(p, answer()), io.EOF }

func TestNowAsksOnceAndSavesNothingWithoutConsent(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		w.ann.succeeds("record add example.com idea TXT draft")
		before := w.savedPlan()
		command := setWiki + "--now" + passwordFlag(w.t)
		wantText(w.t, w.bob.atTerminal(exitError, strings.NewReader("n\n"), strings.Fields(command)...), "still public")
		ctx, interrupt := context.WithCancel(w.t.Context())
		defer interrupt()
		exit, out := w.bob.attempt(ctx, command, func(env *cli.Env) {
			env.StdoutIsTerminal = true
			env.ReadSecret = func(context.Context) (string, error) { return "", io.EOF }
			env.Stdin = onQuestion(func() string {
				interrupt()
				<-w.t.Context().Done()
				return ""
			})
		})
		if after := w.savedPlan(); exit != exitError || after != before || !strings.Contains(out, "[y/N]") {
			w.t.Errorf("exit code %d after an interrupt:\n%s\nplan:\n%s", exit, out, after)
		}
		w.strangerGets(wikiURL, http.StatusOK)
		w.bob.agrees(1, strings.Fields(command)...)
		w.strangerGets(wikiURL, http.StatusUnauthorized)
	})
}

func TestNowPassesRolledBackValues(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		w.block(`http.path == "/private"`)
		w.force(setWiki + "--response-header X-Bad:1")
		w.succeeds("rollback --zone example.com --emergency")
		w.bob.matches(setWiki+"--now --origin "+w.Origin("moved"), "rolled-back edit of ruleset custom, wiki.example.com stays saved", "without the block rule")
		w.bob.matches(headerNow, "rolled-back edit of ruleset custom stays saved")
		w.wantWikiHeader("X-Bad", "")
		w.wantWikiHeader("X-Team", "web")
		w.matches("status", "gdn discard example.com 'ruleset custom'")
	})
}

func TestNowAndPublishWarnOfRecords(t *testing.T) {
	for _, flags := range []string{" --now", " --publish --wait"} {
		t.Run(flags, func(t *testing.T) {
			withSharedWiki(t, func(w sharedWiki) {
				w.force("record add example.com mail A 192.0.2.25")
				w.gdn(exitGood, "record", "add", rig.Zone, "@", "MX", "10 mail.example.com.", "--now")
				w.succeeds("pool set example.com default --now " + w.fileWith("origins: [{name: a, address: '"+w.Origin("a")+"'}]"))
				w.matches("record add example.com c CNAME absent.example.com."+flags, "warning: .*absent.example.com does not exist")
				cut := "v=DKIM1;k=rsa;p=MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEA" + strings.Repeat("A", 195)
				w.matches("record add example.com s._domainkey TXT "+cut+flags, "warning: .*_domainkey")
				proxy := "record set example.com mail A 192.0.2.25 --proxied" + flags
				w.matches(proxy+w.isRefused(proxy, "accept no mail"), "warning: .*MX")
			})
		})
	}
}

func TestNowRemovesOnlyOneLiveRecord(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		w.succeeds("record set example.com t TXT a b --now")
		w.ann.succeeds("record add example.com idea TXT draft")
		wantText(w.t, w.leavesPlan(exitError, "record rm example.com t TXT --now"), "several records")
		wantText(w.t, w.leavesPlan(exitError, "record rm example.com idea TXT draft --now"), "the live zone has no record", "gdn discard")
		w.answers("t.example.com", dns.TypeTXT, "a", "b")
	})
}

func TestRepeatedNowFailsWhileANodeLacksTheEdit(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		const add = "record add example.com t TXT x --now --timeout 5s"
		w.Disconnect("edge-1")
		w.attempt(w.t.Context(), add, nil)
		elapse(time.Minute)
		wantText(w.t, w.refusal(add), "reached only 0 of 1 node")
		w.Reconnect("edge-1")
		elapse(2 * time.Minute)
		w.matches(add, "nothing to publish")
	})
}

func TestRepeatedNowSucceedsBesideADeadNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 2)
		f.Disconnect("edge-2")
		elapse(5 * time.Minute)
		const add = "record add example.com t TXT x --now"
		f.succeeds(add)
		f.matches(add, "nothing to publish", "1 of 2 nodes; absent: .*edge-2")
	})
}
