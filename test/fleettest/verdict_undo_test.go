package fleettest_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// undoOf returns the edit that undoes a change, or the caller's last one if id is empty. A stranger gets
// the two statuses from the wiki.
func (v *verdictFleet) undoOf(id string, before, after int) verdictEdit {
	e := verdictEdit{command: "undo " + id, url: wikiURL, before: before, after: after}
	e.send = func(accept []string) error {
		_, err := v.API.Undo(v.t.Context(), client.UndoRequest{Change: id, Accept: accept})
		return err
	}
	if id != "" { // the console always names a change
		e.form = []string{"/changes/" + id + "/undo?zone=example.com", "undo"}
	}
	return e
}

// removeBob leaves the wiki with one of its two users. It returns the check that Bob can sign in only
// after an undo.
func (v *verdictFleet) removeBob() (check func(isDone bool)) {
	const bobsURL = "http://bob:password@wiki.example.com/"
	v.force(setWiki + "--htpasswd " + v.fileWith("staff:"+staffHash+"\nbob:"+staffHash+"\n"))
	v.Must(nil, v.statusIs(bobsURL, http.StatusOK))
	v.force(setWiki + "--htpasswd " + v.fileWith("staff:"+staffHash+"\n"))
	return func(isDone bool) {
		want := http.StatusUnauthorized
		if isDone {
			want = http.StatusOK
		}
		if err := v.statusIs(bobsURL, want); err != nil {
			v.t.Errorf("with Bob's password, %v", err)
		}
	}
}

// undoOfMove moves the wiki between two working origins, which then return the given statuses.
func undoOfMove(blueStatus, greenStatus int) func(*verdictFleet) verdictEdit {
	return func(v *verdictFleet) verdictEdit {
		blue, green := v.frontPage(http.StatusOK), v.frontPage(http.StatusOK)
		v.force(setWiki + "--origin " + blue.url)
		v.force(setWiki + "--origin " + green.url)
		blue.status.Store(int64(blueStatus))
		green.status.Store(int64(greenStatus))
		return v.undoOf(v.ownLastChange(), greenStatus, blueStatus)
	}
}

var _ = verdictRows(
	verdictRow{name: "a bare undo after a refused deploy", refusal: change.CodeTarget, setUp: func(v *verdictFleet) verdictEdit {
		bobSignsIn := v.removeBob()
		v.isRefused(setWiki + "--now --origin " + silentOrigin)
		e := v.undoOf("", http.StatusUnauthorized, http.StatusUnauthorized)
		e.check = bobSignsIn
		return e
	}},
	verdictRow{name: "a second bare undo", refusal: change.CodeTarget, setUp: func(v *verdictFleet) verdictEdit {
		v.succeeds(setWiki + "--maintenance --now")
		v.succeeds("undo " + ownLast)
		return v.undoOf("", http.StatusOK, http.StatusServiceUnavailable)
	}},
	verdictRow{name: "an undo by ID after a refused deploy", setUp: func(v *verdictFleet) verdictEdit {
		v.succeeds(setWiki + "--maintenance --now")
		pause := v.ownLastChange()
		v.isRefused("site add hr.example.com --no-tls --now --origin " + v.Origin("private") + " --request-header X-Client:$remote_addr")
		return v.undoOf(pause, http.StatusServiceUnavailable, http.StatusOK)
	}},
	verdictRow{name: "a bare undo of a queued change", setUp: func(v *verdictFleet) verdictEdit {
		v.succeeds("change freeze")
		v.enqueue("record add example.com late TXT 1")
		return v.undoOf("", http.StatusOK, http.StatusOK)
	}},

	verdictRow{name: "an undo to a failing origin", effect: evidence.CodeOldOriginFails, setUp: undoOfMove(http.StatusInternalServerError, http.StatusOK)},
	verdictRow{name: "an undo to a working origin", setUp: undoOfMove(http.StatusOK, http.StatusInternalServerError)},
	verdictRow{name: "an undo between failing origins", setUp: undoOfMove(http.StatusInternalServerError, http.StatusBadGateway)},
	verdictRow{name: "an undo to the pause of a failing origin", setUp: func(v *verdictFleet) verdictEdit {
		v.force(setWiki + "--maintenance --origin " + v.frontPage(http.StatusInternalServerError).url)
		v.force(setWiki + "--maintenance=false --origin " + v.frontPage(http.StatusOK).url)
		return v.undoOf(v.ownLastChange(), http.StatusOK, http.StatusServiceUnavailable)
	}},
)

// Each command would meet questions if it were an ordinary edit: the zone has mistakes that the way back
// restores, a sync has set its content, and a colleague has a draft in it.
func TestEmergencyCommandsAskNothingWithANodeDead(t *testing.T) {
	for command, want := range map[string]int{
		"undo " + ownLast:               http.StatusOK,
		setShop + "--maintenance --now": http.StatusServiceUnavailable,
		"rollback --emergency":          http.StatusOK,
	} {
		for _, caller := range []string{"script", "terminal"} {
			t.Run(command+" in a "+caller, func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					f := startShop(t, 3, func(f fleet) string { return "--origin " + f.Origin("shop") })
					v := &verdictFleet{fleet: f}
					dir := t.TempDir()
					f.succeeds("export example.com -o " + dir)
					f.succeeds("sync --now -f " + dir)
					f.succeeds(v.setRule(`http.path == "/private/*"`, "block"))
					f.succeeds(setShop + "--request-header X-Client:$remote_addr --response-header X-Release:1")
					f.Publish()
					f.force(setShop+"--request-header X-Client:edge --origin "+f.frontPage(http.StatusInternalServerError).url,
						v.setRule(`http.path == "/private/*" || http.path == "/private"`, "block"))
					f.colleague("ann", "editor").succeeds("record add example.com plan TXT anns-plan")
					f.Nodes[2].Stop()
					elapse(time.Minute)

					args := words(strings.Replace(command, ownLast, f.ownLastChange(), 1))
					f.within(5*time.Second, command, func() {
						if caller == "script" {
							f.gdn(exitGood, args...)
						} else if out := f.atTerminal(exitGood, strings.NewReader(""), args...); strings.Contains(out, "[y/N]") {
							t.Errorf("it asks:\n%s", out)
						}
					})
					elapse(time.Second) // an emergency rollback does not wait for the nodes
					f.visit(shopHome, want, f.Nodes[0], f.Nodes[1])
					f.matches("plan -v", "anns-plan")
				})
			})
		}
	}
}
