package fleettest_test

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/crypto/bcrypt"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
)

// These tests edit a zone both through its file and directly, as operators and deploy jobs do.

const (
	exitDiffers = 2 // with --detailed-exitcode

	wwwURL   = "http://www.example.com/"
	pauseWWW = "site set www.example.com --maintenance --now"
)

// writeWWW writes a file whose site has the repository's first origin, and some options.
func (r repository) writeWWW(text, options, more string) {
	r.write(rig.Zone, fmt.Sprintf("records: {v: {TXT: [%q]}}\nsites: {www: {origins: http://%s, tls: none, %s}}\n%s\n", text, r.origin, options, more))
}

// intends runs a command, and accepts the effects that it may have.
func (f fleet) intends(command string) {
	f.t.Helper()
	var stdout, stderr strings.Builder
	exit := cli.Run(network.NewContext(f.t.Context(), f.Local), strings.Fields(command), cli.Env{
		Stdin: strings.NewReader(""), Stdout: &stdout, Stderr: &stderr, Transport: f.HTTP.Transport,
		Environ: []string{"GUARDYN_API_URL=" + f.URL, "GUARDYN_TOKEN=" + cmp.Or(f.token, f.Token)},
	})
	if exit == exitGood {
		return
	}
	flags := regexp.MustCompile(` --accept=[\w:%]+`).FindAllString(stderr.String(), -1)
	if flags == nil {
		f.t.Fatalf("gdn %s: exit code %d:\n%s%s", command, exit, &stdout, &stderr)
	}
	f.succeeds(command + strings.Join(flags, ""))
}

// moveWWW deploys a release that responds like the first one, and returns its origin.
func (r repository) moveWWW(page string) string {
	r.t.Helper()
	origin := r.Origin(page)
	r.succeeds("site set www.example.com --now --origin http://" + origin)
	return origin
}

func (r repository) request(publish bool, accept ...string) client.SyncRequest {
	text, err := os.ReadFile(filepath.Join(r.dir, rig.Zone+".yaml"))
	r.Must(text, err)
	return client.SyncRequest{Files: []client.SyncFile{{Name: "zone.yaml", YAML: string(text)}}, Publish: publish, Accept: accept}
}

func usersOption(t *testing.T, names ...string) string {
	var users []string
	for _, name := range names {
		hash, err := bcrypt.GenerateFromPassword([]byte(name), bcrypt.MinCost)
		if err != nil {
			t.Fatal(err)
		}
		users = append(users, fmt.Sprintf("%s: %q", name, hash))
	}
	return "paths: {/staff: {auth: {users: {" + strings.Join(users, ", ") + "}}}}"
}

func (f fleet) editWWW(edit func(*client.SiteConfig)) {
	f.t.Helper()
	site, err := f.API.Site(f.t.Context(), "www.example.com")
	f.Must(site, err)
	edit(&site.Config)
	f.Must(f.API.PutSite(f.t.Context(), "www.example.com", site.Config, client.SiteWriteOptions{}))
	f.intends("apply --safe")
}

func TestSyncNeedsConsentToReverseADirectEdit(t *testing.T) {
	addRule := func(phase, rule string) func(repository) {
		return func(r repository) {
			r.intends("rules set example.com " + phase + " " + r.saveFile("rules.yaml", "rules: ["+rule+"]") + " --now")
		}
	}
	const harmless = `{expression: 'http.path == "/x"', action: log}`
	const office = `{expression: 'http.path == "/hr" && ip.src != ip("198.51.100.%d")', action: block}`
	users := usersOption(t, "ann", "bob")
	for name, c := range map[string]struct {
		options, more string
		edit          func(repository)
		code, hint    string // empty if the file wins
	}{
		"pause": {
			options: "maintenance: false", edit: func(r repository) { r.intends(pauseWWW) },
			code: "reverses_pause", hint: "remove the maintenance key",
		},
		"deploy": {edit: func(r repository) { r.moveWWW("page") }, code: "reverses_deploy", hint: "ignore_origins: [www.example.com]"},
		"new block": {
			more: "rulesets: {custom: [" + harmless + "]}", edit: addRule("custom", harmless+", "+fmt.Sprintf(office, 9)),
			code: "reverses_protection", hint: "copy the edits",
		},
		"changed block": {
			more: "rulesets: {custom: [" + fmt.Sprintf(office, 9) + "]}", edit: addRule("custom", fmt.Sprintf(office, 10)),
			code: "reverses_protection", hint: "copy the edits",
		},
		"removed user": {
			options: users, code: "readmits_user", hint: "copy the edits",
			edit: func(r repository) {
				r.editWWW(func(c *client.SiteConfig) { delete(c.Paths["/staff"].Auth.Users, "bob") })
			},
		},
		"other rule":    {more: "rulesets: {custom: [" + harmless + "]}", edit: addRule("custom", harmless+`, {expression: 'http.path == "/y"', action: log}`)},
		"removed block": {more: "rulesets: {custom: [" + harmless + ", " + fmt.Sprintf(office, 9) + "]}", edit: addRule("custom", harmless)},
		"other option":  {edit: func(r repository) { r.intends("site set www.example.com --body-limit 5MiB --now") }},
	} {
		for _, mode := range []string{"--now", "--publish", "--recursive"} { // the last one only saves
			t.Run(name+mode, func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					r := startRepository(t)
					r.writeWWW("1", c.options, c.more)
					r.intends("sync --now -f " + r.dir)
					c.edit(r)
					r.writeWWW("2", c.options, c.more)
					if c.code == "" {
						r.sync(exitGood, mode)
						return
					}
					publishes := mode != "--recursive"
					diff, err := r.API.SyncDiff(t.Context(), r.request(publishes))
					r.Must(diff, err)
					_, err = r.API.Sync(t.Context(), r.request(publishes))
					wantCode(t, err, "consent_required")
					effects := err.(*client.Error).Effects
					if effects[0].Code != c.code || !slices.Equal(effects[:1], diff.Effects) {
						t.Fatalf("the sync is refused for %+v, and its dry run has %+v", effects, diff.Effects)
					}
					accept := "--accept=" + effects[0].Accept
					wantText(t, r.sync(exitError, mode), accept, c.hint)
					wantText(t, r.sync(exitDiffers, mode, "--dry-run", "--detailed-exitcode"), effects[0].ID, c.hint)
					r.sync(exitError, mode, "--prune", "--yes-delete")
					r.wantNoDraft()
					r.answers("v.example.com", dns.TypeTXT, "1")

					r.intends("sync -f " + r.dir + " " + mode + " " + accept)
					wantText(t, r.sync(exitGood, mode), "No edits")
				})
			})
		}
	}
}

func TestSyncKeepsAPause(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		r := startRepository(t, database)
		r.intends(pauseWWW + " --maintenance-exempt 192.0.2.7 --maintenance-retry-after 7m")
		isPaused := func(bodyLimit string) {
			t.Helper()
			r.strangerGets(wwwURL, http.StatusServiceUnavailable)
			r.matches("site show www.example.com", `192\.0\.2\.7`, "7m", bodyLimit)
		}
		for _, flags := range [][]string{{"--now"}, nil} {
			wantText(t, r.sync(exitGood, append(flags, "--dry-run", "--detailed-exitcode")...), "stays paused")
		}
		r.writeWWW("2", "body_limit: 2MiB", "")
		wantText(t, r.sync(exitGood, "--now"), "stays paused")
		isPaused("2MiB")
		r.intends("undo " + r.lastChange().ID)
		isPaused("!2MiB")

		r.writeWWW("3", "body_limit: 3MiB", "")
		r.sync(exitGood)
		r.intends("apply --safe")
		isPaused("3MiB")

		// The CLI of 0.9.0 sends the separate objects, without the key even if the file has false.
		r.succeeds("export -o " + r.dir)
		exported := r.request(true).Files[0].YAML
		if strings.Contains(exported, "maintenance:") {
			t.Errorf("the export is:\n%s", exported)
		}
		var reader gitops.Reader
		reader.AddYAML("z", []byte(strings.Replace(exported, "3MiB", "4MiB", 1)))
		zones, _ := reader.Zones()
		old, err := zones[0].Document(nil)
		r.Must(old, err)
		r.Must(r.API.Sync(t.Context(), client.SyncRequest{Files: []client.SyncFile{{Name: "z", JSON: old}}, Publish: true, Alone: true}))
		r.succeeds("change wait " + r.lastChange().ID)
		isPaused("4MiB")

		// A file that has taken up the pause can end it.
		r.writeWWW("3", "body_limit: 4MiB, maintenance: true, maintenance_exempt: 192.0.2.7, maintenance_retry_after: 7m", "")
		wantText(t, r.sync(exitGood, "--now"), "No edits")
		r.writeWWW("4", "maintenance: false", "")
		r.sync(exitGood, "--now")
		r.serves("4", "page")
	})
}

func TestExportKeepsAPauseFromGit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := startRepository(t)
		r.writeWWW("2", "maintenance: true", "")
		r.intends("sync --now -f " + r.dir)

		exported := t.TempDir()
		r.matches("export -o "+exported, "!does not say")
		r.matches("sync --now -f "+exported, "No edits")
		r.strangerGets(wwwURL, http.StatusServiceUnavailable)
	})
}

func TestSyncEndsOnlyItsOwnPause(t *testing.T) {
	const resumeWWW = "site set www.example.com --maintenance=false --now"
	// A step is a command, or the options that a merge gives the site.
	for name, c := range map[string]struct {
		steps []string
		want  int
	}{
		"its own":               {[]string{"maintenance: true"}, http.StatusOK},
		"after another edit":    {[]string{"maintenance: true", "site set www.example.com --body-limit 5MiB --now"}, http.StatusOK},
		"taken up by the file":  {[]string{pauseWWW, "maintenance: true"}, http.StatusOK},
		"kept by earlier syncs": {[]string{pauseWWW, "", "body_limit: 2MiB"}, http.StatusServiceUnavailable},
		"paused again by hand":  {[]string{"maintenance: true", resumeWWW, pauseWWW}, http.StatusServiceUnavailable},
		"created paused": {
			[]string{"site rm www.example.com --now", "site add www.example.com --no-tls --maintenance --now --origin http://ORIGIN"},
			http.StatusServiceUnavailable,
		},
	} {
		for _, mode := range []string{"--now", "--recursive"} { // the last one only saves
			t.Run(name+mode, func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					r := startRepository(t)
					for i, step := range append(c.steps, "", "") {
						if strings.HasPrefix(step, "site ") {
							r.intends(strings.Replace(step, "ORIGIN", r.origin, 1))
							continue
						}
						r.writeWWW(fmt.Sprint("merge", i), step, "")
						r.intends("sync -f " + r.dir + " " + mode)
						if mode != "--now" {
							r.intends("apply --safe")
						}
					}
					r.strangerGets(wwwURL, c.want)
				})
			})
		}
	}
}

func TestQueuedSyncMeetsDirectEditsAtItsTurn(t *testing.T) {
	const withOptions = "body_limit: 2MiB"
	queue := func(r repository, command string) (id string) {
		r.t.Helper()
		r.gdn(exitQueued, strings.Fields(command+" --timeout 5s")...)
		return r.lastChange().ID
	}
	thaw := func(r repository) { r.Must(r.API.SetFreeze(r.t.Context(), client.Freeze{})) }
	for name, test := range map[string]func(r repository){
		"a pause overtakes it": func(r repository) {
			r.writeWWW("2", withOptions, "")
			id := queue(r, "sync --now -f "+r.dir)
			queue(r, pauseWWW)
			thaw(r)
			r.succeeds("change wait " + id)
			r.strangerGets(wwwURL, http.StatusServiceUnavailable)
			r.matches("site show www.example.com", "2MiB")
		},
		"a deploy of an ignored site goes first": func(r repository) {
			otherServer := r.Serve("127.0.0.2:0", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "green") })
			queue(r, "site set www.example.com --now --origin http://"+otherServer)
			r.writeWWW("2", withOptions, "ignore_origins: [www]")
			id := queue(r, "sync --now -f "+r.dir)
			thaw(r)
			r.succeeds("change wait " + id)
			r.serves("2", "green")
		},
		"a deploy of another site goes first": func(r repository) {
			queue(r, "site set www.example.com --now --origin http://"+r.Origin("green"))
			r.writeSite("2", r.Origin("from git"), "")
			id := queue(r, "sync --now -f "+r.dir)
			thaw(r)
			_, stderr := r.gdn(exitError, "change", "wait", id)
			wantText(r.t, stderr, "ignore_origins")
			r.serves("1", "green")
		},
		"the pause of another sync goes first": func(r repository) {
			r.writeWWW("2", "maintenance: true", "")
			id := queue(r, "sync --now -f "+r.dir)
			for _, options := range []string{"", withOptions} {
				r.writeWWW("3", options, "")
				wantText(r.t, r.sync(exitError, "--now", "--timeout", "5s"), "change wait "+id)
			}
		},
		"another sync goes first": func(r repository) {
			r.writeSite("2", r.Origin("second"), "")
			queue(r, "sync --now -f "+r.dir)
			r.writeSite("3", r.Origin("third"), "")
			id := queue(r, "sync --now -f "+r.dir)
			thaw(r)
			r.succeeds("change wait " + id)
			r.serves("3", "third")
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				r := startRepository(t)
				r.succeeds("change freeze")
				test(r)
			})
		})
	}
}

func TestZoneThatOnlyGitChangesNeedsNoConsent(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		r := startRepository(t, database)
		commits := 1
		commit := func(origin, more string) {
			commits++
			r.writeSite(fmt.Sprint(commits), origin, fmt.Sprintf("rulesets: {custom: [{expression: 'http.path == \"/%d\"', action: block}]}\n%s", commits, more))
		}
		merge := func() {
			t.Helper()
			commit(r.Origin("page"), "")
			diff, err := r.API.SyncDiff(t.Context(), r.request(true))
			r.Must(diff, err)
			if effects := diff.Effects; effects != nil {
				t.Fatalf("commit %d has the effects %+v", commits, effects)
			}
			r.intends("sync --now -f " + r.dir) // replay may object to the rule
			r.serves(fmt.Sprint(commits), "page")
		}
		merge()
		for _, interruption := range []func(){
			func() { r.intends("undo " + r.lastChange().ID) },
			func() { r.intends("rollback --zone example.com --safe") },
			func() { r.intends("rollback --emergency --wait --discard") },
			func() {
				commit(r.Origin("page"), "")
				r.sync(exitGood)
				r.intends("discard example.com")
			},
			func() {
				commit(r.Origin("page"), "")
				r.sync(exitGood)
				r.intends("apply --safe")
				r.intends("undo " + r.lastChange().ID)
			},
			func() {
				r.token = regexp.MustCompile(`gdn_\S+`).FindString(r.succeeds("token create new --zone example.com --allow edit,publish"))
			},
		} {
			interruption()
			merge()
		}
	})
}

func TestRevertedSyncAdoptsNoDirectEdit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := startRepository(t)
		const rule = `{expression: 'http.path == "/hr"', action: block}`
		r.intends("rules set example.com custom " + r.saveFile("rules.yaml", "rules: ["+rule+"]") + " --now")
		r.reports(map[string]any{"cohort": true, "stale": false})
		r.writeSite("2", rig.Refused, "settings: {no_compare: true}\nrulesets: {custom: ["+rule+"]}")
		r.sync(exitReverted, "--now")

		r.writeSite("3", r.Origin("page"), "")
		refusal := r.sync(exitError, "--now", "--prune")
		if !strings.Contains(refusal, "block rule") || strings.Contains(refusal, "ignore_origins") {
			t.Errorf("the refusal is:\n%s", refusal)
		}
		r.strangerGets(wwwURL+"hr", http.StatusForbidden)
	})
}

func TestControlPlaneDecidesOnTheRemovalsOfASync(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := startRepository(t)
		r.write(rig.Zone, fmt.Sprintf("sites: {www: {origins: http://%s, tls: none}}", r.origin))
		diff, err := r.API.SyncDiff(t.Context(), r.request(false))
		r.Must(diff, err)
		_, err = r.API.Sync(t.Context(), r.request(false, "00000000"))
		wantCode(t, err, "prune_required")
		effects := err.(*client.Error).Effects
		if len(effects) != 1 || !slices.Equal(effects, diff.Effects) {
			t.Fatalf("the sync is refused for %+v, and its dry run has %+v", effects, diff.Effects)
		}
		wantText(t, r.sync(exitError), "--accept="+effects[0].Accept)
		r.Must(r.API.Sync(t.Context(), r.request(false, effects[0].Accept)))
		wantText(t, r.sync(exitGood), "No edits")
	})
}

func TestTeamFollowsTheGitOpsAndDeployGuides(t *testing.T) {
	for _, ignore := range []string{"ignore_origins: [www]\n", ""} {
		t.Run(fmt.Sprint("ignored=", ignore != ""), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startUploadFleet(t)
				git := repository{fleet: f.fleet, dir: t.TempDir()}
				first := f.Origin("release 0")
				f.intends("site add www.example.com --replace --now --origin http://" + first)
				f.succeeds("export -o " + git.dir)
				file := strings.TrimPrefix(git.request(true).Files[0].YAML, "zone: example.com\n") + ignore
				git.write(rig.Zone, file)
				deploy := git
				for name, job := range map[string]*repository{"merge": &git, "deploy": &deploy} {
					job.token = regexp.MustCompile(`gdn_\S+`).FindString(f.succeeds("token create " + name + " --zone example.com --allow edit,publish"))
				}
				git.sync(exitGood, "--now")
				f.crowd(5, "GET", wwwURL)

				certificate, inFile := f.first, first
				for i := 1; i <= 10; i++ {
					release := fmt.Sprint("release ", i)
					origin := deploy.moveWWW(release)
					switch i {
					case 4:
						f.intends(pauseWWW)
					case 7: // it is shorter than the certificate in git
						template := testcert.Server("www.example.com")
						template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().AddDate(0, 0, 20)
						certificate = certificateFiles{Pair: testcert.New(template, nil)}
						certificate.cert, certificate.key = certificate.Write(t.TempDir(), "www")
						f.intends(certificate.publish())
					}
					text := fmt.Sprint("merge", i)
					commit := func() { git.write(rig.Zone, strings.NewReplacer("- good", "- "+text, first, inFile).Replace(file)) }
					commit()
					if ignore == "" {
						wantText(t, git.sync(exitError, "--now", "--prune"), "ignore_origins: [www.example.com]")
						inFile = origin
						commit()
					}
					git.sync(exitGood, "--now", "--prune")
					if i == 4 {
						f.strangerGets(wwwURL, http.StatusServiceUnavailable)
						f.intends("site set www.example.com --maintenance=false --now")
					}
					f.serves(text, release)
					f.presents(certificate)
					git.sync(exitGood, "--now", "--dry-run", "--detailed-exitcode")
				}
			})
		})
	}
}
