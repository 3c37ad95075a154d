package fleettest_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

const (
	setCustom    = "rules set example.com custom "
	blockOfAdmin = `rules: [{expression: 'http.path.startsWith("/admin")', action: block}]`
)

func wantNoOffer(t *testing.T, output string, advice remedy.Advice) {
	t.Helper()
	if strings.Contains(output, string(advice)) {
		t.Errorf("want no offer %q in:\n%s", advice, output)
	}
}

// wikiFile returns the live zone of startWiki with other options of its site.
func (w sharedWiki) wikiFile(options string) string {
	return w.fileWith("zone: example.com\nrecords: {v: {TXT: ['1']}}\nsites: {wiki: {tls: none, redirect_from: w.example.com, " + options + "}}")
}

func TestNowMovesAnOriginBesideASavedBlock(t *testing.T) {
	for name, move := range map[string]func(w sharedWiki, spare string){
		"script": func(w sharedWiki, spare string) {
			refusal := w.bob.leavesPlan(exitError, setWiki+"--now --accept=00000000 --origin "+spare)
			wantText(w.t, refusal, "ruleset custom by ann@example.com", "if the new backend has private pages")
			w.bob.takes(remedy.AcceptOne, refusal)
		},
		"terminal": func(w sharedWiki, spare string) {
			command := strings.Fields(setWiki + "--now --origin " + spare)
			w.bob.atTerminal(exitError, strings.NewReader("n\n"), command...)
			w.bob.agrees(1, command...)
		},
		"sync": func(w sharedWiki, spare string) {
			w.bob.takes(remedy.AcceptOne, w.bob.refusal("sync --now --prune -f "+w.wikiFile("origins: http://"+spare)))
		},
		"saved origin": func(w sharedWiki, spare string) {
			w.ann.succeeds(setWiki + "--origin " + w.Origin("private"))
			refusal := w.bob.refusal(setWiki + "--now --origin " + spare)
			conflict := w.bob.shell(exitError, w.lineAfter(remedy.AcceptOne.Run(), refusal))
			w.bob.takes(remedy.DropTheirs, conflict)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSharedWiki(t, func(w sharedWiki) {
				w.ann.succeeds(setCustom + w.fileWith(blockOfAdmin))
				move(w, w.Origin("spare"))
				wantText(w.t, w.strangerGets(wikiURL, http.StatusOK), "spare")
				w.matches("plan -v", "/admin", "ann@example.com", `\b1 change`)
				w.ann.succeeds(applyWiki)
				w.strangerGets(wikiURL+"admin", http.StatusForbidden)
			})
		})
	}
}

func TestNowOffersNoConsentForPagesThatMayBePrivate(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		w.ann.succeeds(setCustom + w.fileWith(blockOfAdmin))
		private := " --origin " + w.Origin("private")
		consent := acceptFlag.FindString(w.bob.refusal(setWiki + "--now" + private))
		wantRefused := func(command string) {
			refusal := w.bob.leavesPlan(exitError, command+" --now "+consent)
			wantText(w.t, refusal, "without the block rule")
			wantNoOffer(w.t, refusal, remedy.AcceptOne)
		}
		wantRefused("site add hr.example.com --no-tls" + private)
		wantRefused(setWiki + "--path /admin" + private)
		w.ann.succeeds(setWiki + private)
		wantRefused(setWiki + private)
		w.ann.succeeds("discard example.com")

		// The consent covers no protection that is saved later.
		w.ann.succeeds(setCustom + w.fileWith(blockOfAdmin))
		w.succeeds("change freeze -m release")
		waiting := w.bob.enqueue(setWiki + consent + private)
		w.ann.succeeds(setWiki + passwordFlag(w.t))
		w.succeeds("change resume")
		wantText(w.t, w.refusal("change wait "+waiting), "the password of wiki.example.com")
	})
}

func TestNowOffersNoDiscardForAnEditThatWouldFail(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		w.ann.succeeds(setCustom + w.fileWith(blockHR))
		w.ann.succeeds(setWiki + "--origin " + w.Origin("next"))
		wantStopped := func(command, cause string) {
			refusal := w.bob.leavesPlan(exitError, command+" --now")
			wantText(w.t, refusal, cause)
			wantNoOffer(w.t, refusal, remedy.DropTheirs)
		}
		wantStopped(setCustom+w.fileWith(`rules: [{expression: 'in_list(ip.src, "absent")', action: block}]`), "does not exist")
		wantStopped(setCustom+w.fileWith(`rules: [{expression: 'true', action: block}]`), "blocked by custom rule 1")
		wantStopped(setWiki+"--origin "+rig.Refused, "no working origin")
		w.succeeds("review require on")
		wantStopped(setCustom+w.fileWith(blockOfAdmin), "second person")
	})
}

func TestNowAndRulesSetNameWhatAColleagueLoses(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		w.ann.succeeds(setCustom + w.fileWith(blockHR))
		w.ann.succeeds("site add hr.example.com --no-tls --origin " + w.Origin("private"))
		w.ann.succeeds("balancer set example.com invalid " + w.fileWith("pools: [absent]"))
		stale := setCustom + w.fileWith(blockOfAdmin)
		refusal := w.bob.refusal(stale + " --now")
		wantText(w.t, refusal, "ann@example.com loses the saved edit of hr.example.com")
		wantNoOffer(w.t, refusal, remedy.SaveInstead)
		dryRun, _, _ := strings.Cut(w.lineAfter("hint: ", refusal), " shows")
		wantText(w.t, w.bob.shell(exitGood, dryRun), "hr.example.com", "nothing was changed")

		w.bob.succeeds(stale + w.bob.isRefused(stale, `http.host == "hr.example.com"`, "nothing was saved"))
		w.bob.succeeds(stale)
	})
}

func TestNowThatChangesNothingNamesTheSitesDraft(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		const resume = setWiki + "--maintenance=false --now"
		w.ann.matches(resume, "!saved edit")
		w.ann.succeeds(setWiki + "--maintenance")
		_, output := w.ann.attempt(w.t.Context(), resume, nil)
		w.ann.takes(remedy.SaveInstead, output)
		w.wantNoDraft()
	})
}

func TestNowFollowsARefusedApply(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		ci := w.deployer()
		w.ann.succeeds("record add example.com idea TXT draft")
		ci.succeeds(strings.TrimSuffix(headerNow, "--now"))
		ci.declines("apply", "repeat the command that made it with --now")
		ci.succeeds(headerNow)
		w.wantWikiHeader("X-Team", "web")
		w.matches("plan -v", "idea", "!X-Team")
	})
}

func TestRefusedRecordKeepsItsAuthorsDraft(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		w.bob.succeeds("record add example.com db A 192.0.2.7 --now")
		w.bob.succeeds("check add example.com db db.example.com A 192.0.2.7 --now")
		w.bob.succeeds("record add example.com db A 192.0.2.8")
		wantText(w.t, w.bob.leavesPlan(exitError, "record set example.com db A 192.0.2.9 --publish"), "declared check")
		w.bob.leavesPlan(exitError, "record set example.com db A 10.0.0.9 --proxied --publish")
		w.bob.succeeds("record set example.com v TXT draft")
		w.bob.matches("record set example.com v TXT 2 --publish --wait", "dropped your saved edit")
		w.answers("v.example.com", dns.TypeTXT, "2")
	})
}

func TestRecordWarnsOfTheRestOfANewZone(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		for name, flags := range map[string]string{"a.example": "--publish", "b.example": "--publish --wait"} {
			w.succeeds("zone create " + name)
			w.gdn(exitGood, "record", "add", name, "@", "MX", "10 mail.example.net.")
			w.matches("record add "+name+" t TXT x "+flags, "warning: .*without the saved record "+name+" MX")
			w.matches("record add "+name+" u TXT x "+flags, "!without the saved")
		}
	})
}

func TestSyncOffersToDiscardAWholeSite(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		origin := w.Origin("public")
		w.succeeds(setWiki + "--now --origin " + origin)
		w.succeeds(setWiki + "--origin " + w.Origin("private") + passwordFlag(w.t))
		file := w.wikiFile("response_headers: {X-Team: web}, origins: http://" + origin)
		w.takes(remedy.DropDraft, w.refusal("sync --publish --prune -f "+file))
		w.wantWikiHeader("X-Team", "web")
		w.wantNoDraft()
	})
}

func TestMistakenNameGetsItsSiteOrZone(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		wantText(w.t, w.refusal("site set w.example.com --no-tls --now"), "redirects to the site wiki.example.com")
		wantText(w.t, w.refusal("purge wiki.example.com --all"), "is in the zone example.com")
	})
}

func TestNowDropsOnlyTheConflictingCertificate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startUploadFleet(t)
		f.force("site add www.example.com --replace --origin " + f.Origin("page"))
		f.succeeds("site set www.example.com --response-header X-Saved:1")
		f.succeeds(f.issue(40, "www.example.com").save())
		f.takes(remedy.DropDraft, f.refusal(f.issue(50, "www.example.com").save()+" --now"))
		f.matches("plan -v", "X-Saved", `\b1 change`)
	})
}
