package fleettest_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// Work takes no virtual time, so a command lasts as long as the pauses on its path.
// The number of short ones depends on the order in which nodes report.
func TestCommandsEndWithTheirResult(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 3)
		f.succeeds("site add www.example.com --no-tls --cache --now --origin " + f.Origin("page"))
		const setHeader = "site set www.example.com --response-header X-Team:"
		for _, command := range []string{
			setHeader + "a --now", "undo " + ownLast, setHeader + "b", "apply --safe",
			"record add example.com note TXT text --publish --wait", "purge example.com --all --wait",
		} {
			elapse(5 * time.Second)
			began := time.Now()
			f.succeeds(command)
			if paused := time.Since(began); paused >= 100*time.Millisecond {
				t.Errorf("gdn %s paused for %s", command, paused)
			}
		}
	})
}

func TestResultInDoubtShowsTheFirstVisitorsFailure(t *testing.T) {
	for _, test := range []struct {
		name, flags  string
		firstVersion bool
	}{
		{"first version", "--now", true},
		{"edit", "--now", false},
		{"edit with JSON", "--now --json", false},
		{"apply", "", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startFleet(t, 1)
				if !test.firstVersion {
					f.Publish()
				}
				command := "site add www.example.org --no-tls --origin 127.0.0.1:3999 " + test.flags
				if test.flags == "" {
					f.succeeds(command)
					command = "apply --safe --zone example.org"
				}
				f.printsWithLateVisitor(command, "! www.example.org: origin: 127.0.0.1:3999: connection refused")
			})
		})
	}
}

func TestOriginThatOnlyConnectsIsInDoubt(t *testing.T) {
	for name, earlierHost := range map[string]string{"new zone": "a.example.com", "new site": "a.example.org"} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startFleet(t, 1)
				f.succeeds("site add " + earlierHost + " --no-tls --now --origin " + f.Origin("page"))
				closing := f.Serve(":0", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
				f.succeeds("site add www.example.org --no-tls --origin " + closing)
				f.printsWithLateVisitor("apply --safe --zone example.org", "without a usable response")
			})
		})
	}
}

// printsWithLateVisitor runs a command, and requests www.example.org shortly after its start.
func (f fleet) printsWithLateVisitor(command, want string) {
	f.t.Helper()
	elapse(5 * time.Second)
	var visitor sync.WaitGroup
	defer visitor.Wait()
	visitor.Go(func() {
		elapse(400 * time.Millisecond)
		if _, _, err := f.Nodes[0].Request("http://www.example.org/"); err != nil {
			f.t.Error(err)
		}
	})
	f.prints(strings.Fields(command), want)
}
