package fleettest_test

import (
	"fmt"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

const adminURL = "http://www.example.com/admin"

// startClosedAdmin returns a fleet whose origin has refused /admin to strangers, and with a saved move
// to an origin that responds to it with next.
func startClosedAdmin(t *testing.T, next http.HandlerFunc) fleet {
	return startAdminMove(t, refuseAll, next)
}

func startAdminMove(t *testing.T, old, next http.HandlerFunc) fleet {
	f := startFleet(t, 2)
	origin := func(admin http.HandlerFunc) string {
		mux := http.NewServeMux()
		mux.HandleFunc("/", shopPage)
		mux.Handle("/admin", admin)
		return f.Serve(":0", mux.ServeHTTP)
	}
	f.edit("1", origin(old))
	f.Publish()
	f.crowd(8, "GET", adminURL)
	f.edit("1", origin(next))
	return f
}

func shopPage(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html><h1>Shop</h1>") }
func adminPage(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprint(w, "<html><h1>All our customers</h1>")
}
func refuseAll(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }

func TestURLThatOpensWithoutConsentIsAProblem(t *testing.T) {
	for name, remedy := range map[string][]string{
		"undone":   {"undo", ownLast},
		"declared": {"check", "add", rig.Zone, "admin", adminURL, "--now"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startClosedAdmin(t, adminPage)
				f.gdn(exitGood, "apply", "--direct", "--accept-disruption", "--wait")
				f.crowd(8, "GET", adminURL)
				f.awaitProblems(f.API, "url_opened on 2")
				out, _ := f.gdn(exitGood, "check", "list", rig.Zone)
				entries := regexp.MustCompile(`(?m)^(\w+) .*/admin`).FindAllStringSubmatch(out, -1)
				if len(entries) != 1 || entries[0][1] != "failed" {
					t.Errorf("want only the closed entry:\n%s", out)
				}

				f.Nodes[0].Stop()
				f.Nodes[0].Start()
				elapse(time.Minute)
				f.awaitProblems(f.API, "url_opened on 2")

				f.gdn(exitGood, remedy...)
				f.awaitProblems(f.API)
			})
		})
	}
}

func TestURLThatOpensWithConsentIsNoProblem(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startClosedAdmin(t, adminPage)
		out, errs := f.gdn(exitError, "apply", "--safe")
		wantText(t, out+errs, "served to anyone")
		f.gdn(exitGood, "apply", "--safe", regexp.MustCompile(`--accept=\w+`).FindString(out+errs))
		wantNoOpening := func() {
			f.crowd(8, "GET", adminURL)
			elapse(time.Minute)
			f.awaitProblems(f.API)
			if out, _ := f.gdn(exitGood, "check", "list", rig.Zone); regexp.MustCompile(`(?m)^failed`).MatchString(out) {
				t.Errorf("want no failure:\n%s", out)
			}
		}
		wantNoOpening()

		// The consent outlasts the next move.
		f.edit("1", f.Serve(":0", adminPage))
		f.gdn(exitGood, "apply", "--direct", "--accept-disruption", "--wait")
		wantNoOpening()
	})
}

func TestConsentToAnOpeningThatOnlyTheTrialFinds(t *testing.T) {
	// A preview has no time for such a response.
	slowly := func(h http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Guardyn-Repeat") != "" {
				wait.Sleep(r.Context(), 3*time.Second)
			}
			h(w, r)
		}
	}
	simulate(t, func(t *testing.T) {
		f := startAdminMove(t, slowly(refuseAll), slowly(adminPage))
		out, errs := f.gdn(exitReverted, "apply", "--safe")
		wantText(t, out+errs, "trying")
		f.gdn(exitGood, "apply", "--safe", regexp.MustCompile(`--accept=\w+`).FindString(out+errs))
		elapse(time.Second) // a node learns nothing until the confirmation has reached it
		f.crowd(8, "GET", adminURL)
		elapse(time.Minute)
		out, _ = f.gdn(exitGood, "check", "list", rig.Zone)
		wantText(t, out, "served to anyone")
		f.awaitProblems(f.API)
	})
}

func TestURLThatStaysClosedIsNoProblem(t *testing.T) {
	for name, next := range map[string]http.HandlerFunc{
		"fallback page": shopPage,
		"allow list": func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Forwarded-For") == "127.9.1.1" {
				refuseAll(w, r)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startClosedAdmin(t, next)
				f.gdn(exitGood, "apply", "--direct", "--accept-disruption", "--wait")
				f.crowd(1, "GET", "http://www.example.com/")
				f.crowd(8, "GET", adminURL)
				elapse(time.Minute)
				f.awaitProblems(f.API)
			})
		})
	}
}
