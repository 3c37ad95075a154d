package fleettest_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

const payPath = "/reports/pay"

// officeApp has a public front page. It serves its reports only with a cookie, and refuses all else.
func officeApp(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Path == "/":
		shopPage(w, r)
	case r.URL.Path == payPath && r.Header["Cookie"] != nil:
		adminPage(w, r)
	default:
		w.WriteHeader(http.StatusForbidden)
	}
}

// withReports returns officeApp with another handler for its reports.
func withReports(reports http.HandlerFunc) http.HandlerFunc {
	mux := http.NewServeMux()
	mux.HandleFunc("/", officeApp)
	mux.Handle(payPath, reports)
	return mux.ServeHTTP
}

func officeHost(i int) string { return fmt.Sprintf("site%d.example.com", i) }

// startOffices publishes sites of one application in one zone.
func startOffices(t *testing.T, sites int, app http.HandlerFunc) fleet {
	r := repository{fleet: startFleet(t, 1), dir: t.TempDir()}
	origin := r.Serve(":0", app)
	var file strings.Builder
	for i := range sites {
		fmt.Fprintf(&file, "  %s: {origins: http://%s, tls: none}\n", officeHost(i), origin)
	}
	r.write(rig.Zone, "sites:\n"+file.String())
	r.sync(exitGood, "--now")
	return r.fleet
}

func TestNoMoveOpensARefusedPageOfAQuietSite(t *testing.T) {
	const sites, moves = 30, 32
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprint("restart=", restart), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startOffices(t, sites, officeApp)
				node := f.Nodes[0]
				scan := func(from, to int) {
					for i := from; i < to; i++ {
						f.crowd(3, "GET", "http://"+officeHost(0)+"/"+string(rune('a'+i%26))+string(rune('a'+i/26)))
						elapse(100 * time.Millisecond)
					}
				}
				scan(0, 100)
				for i := range sites {
					for range 100 { // the busy site leaves the others few samples
						f.visit("http://"+officeHost(1)+"/", http.StatusOK, node)
					}
					page := "http://" + officeHost(i) + payPath
					signIn := func() { f.visitFrom(20, node, "GET", page, "Cookie", "session=1") }
					if i%2 == 0 {
						signIn()
					}
					for stranger := range 4 {
						f.visitFrom(10+stranger, node, "GET", page)
					}
					if i%2 == 1 {
						signIn()
					}
				}
				scan(100, 400)
				if restart {
					node.Stop()
					node.Start()
					elapse(time.Minute)
				}
				for i := range moves {
					open := f.Serve(":0", withReports(adminPage))
					f.isRefused("site set "+officeHost(i%sites)+" --now --origin "+open, "served to anyone", payPath)
					elapse(5 * time.Second)
				}
				f.succeeds("site set " + officeHost(0) + " --now --origin " + f.Serve(":0", officeApp))
			})
		})
	}
}

func TestUntestedRefusalNeedsConsentOnlyIfSignedInClientsUseThePage(t *testing.T) {
	simulate(t, func(t *testing.T) {
		// Neither origin responds to the node in time, so the comparison finds no difference.
		overloaded := withReports(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Guardyn-Repeat") != "" {
				wait.Sleep(r.Context(), time.Minute)
			}
			officeApp(w, r)
		})
		f := startOffices(t, 2, overloaded)
		slow := f.Serve(":0", overloaded)
		for i := range 2 {
			f.crowd(4, "GET", "http://"+officeHost(i)+payPath)
		}
		f.visitFrom(20, f.Nodes[0], "GET", "http://"+officeHost(0)+payPath, "Cookie", "session=1")

		move := "site set " + officeHost(0) + " --now --origin " + slow
		accept := f.isRefused(move, payPath, "not tested")
		f.succeeds(move + accept)
		wantText(t, f.succeeds("site set "+officeHost(1)+" --now --origin "+slow), "that the old backend refuses")
	})
}
