package fleettest_test

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// slowOrigin serves the page of withSites after a delay.
func (f fleet) slowOrigin(delay time.Duration) string {
	return f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
		wait.Sleep(r.Context(), delay)
		fmt.Fprint(w, "page")
	})
}

// sendAccepting sends a safe change set again with consent to all that replay predicts.
func (p *pipeline) sendAccepting(set client.ChangeSet) *client.Change {
	set.AcceptDisruption, set.DryRun = false, true
	dry, err := p.ChangeZone(p.f.t.Context(), p.zone, set)
	p.f.Must(dry, err)
	set.DryRun = false
	for _, e := range dry.Plan.Impact.Effects {
		if e.Harmful {
			set.Accept = append(set.Accept, e.Accept)
		}
	}
	elapse(time.Minute) // nodes would reuse the comparison
	return p.send(set)
}

func TestNoRaceSafeTrialHoldsOthersUpBriefly(t *testing.T) {
	for _, nodes := range []int{1, 5} {
		for name, c := range map[string]struct {
			before, after time.Duration
			want          string
		}{
			"equal origin":        {0, 0, client.ChangeServed},
			"origin that hangs":   {0, time.Hour, client.ChangeReverted},
			"origin that is slow": {7 * time.Second, 7 * time.Second, client.ChangeServed},
		} {
			t.Run(fmt.Sprintf("%s on %d nodes", name, nodes), func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					f := startFleet(t, nodes)
					pipelines := f.pipelines(2)
					mover, other := pipelines[0], pipelines[1]
					mover.publish(site(f.slowOrigin(c.before)))
					f.crowd(4, "GET", "http://www."+mover.zone+"/")
					f.reports(map[string]any{"cohort": true, "stale": false})
					move := mover.sendAccepting(site(f.slowOrigin(c.after)))
					began := move.CreatedAt
					for move.State == client.ChangeQueued {
						next, err := mover.AwaitChange(t.Context(), move.ID, move.Seen, time.Minute)
						f.Must(next, err)
						move = next
					}

					waiting := other.send(addText("text"))
					reason := reasonOf(waiting)
					end, err := time.Parse(time.RFC3339, regexp.MustCompile(`\S+$`).FindString(reason))
					if !strings.Contains(reason, "trial of another change") || strings.Contains(reason, mover.zone) || err != nil {
						t.Errorf("the change is %s because %q", waiting.State, reason)
					}
					if held := other.await(waiting, client.ChangeServed).UpdatedAt.Sub(began); held > 20*time.Second {
						t.Errorf("the other change was published %s after the first request", held)
					}
					mover.await(move, c.want)
					if ended := f.Rollout(client.CurrentRollout).DecidedAt; ended.After(end) {
						t.Errorf("the trial ended %s later than promised", ended.Sub(end))
					}
				})
			})
		}
	}
}

func reasonOf(c *client.Change) string {
	if c.Reason == nil {
		return ""
	}
	return c.Reason.Message
}

func TestChosenSoakOutlastsTheLimit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		f.edit("2", f.Origin("page"))
		began := time.Now()
		f.gdn(exitGood, "apply", "--safe", "--soak", "45s")
		if took := time.Since(began); took < 45*time.Second {
			t.Errorf("the trial took %s", took)
		}
	})
}

// tunnel sends five requests a second through one address until the test ends.
func (f fleet) tunnel(paths ...string) {
	ctx, stop := context.WithCancel(f.t.Context())
	var done sync.WaitGroup
	f.t.Cleanup(done.Wait)
	f.t.Cleanup(stop)
	tunnel := &http.Client{Transport: throughNode{network.Transport(f.Net.Host("127.9.0.1")), f.Nodes[0]}}
	done.Go(func() {
		for i := 0; wait.Sleep(ctx, 200*time.Millisecond); i++ {
			if resp, err := tunnel.Get("http://www.example.com" + paths[i%len(paths)]); err == nil {
				resp.Body.Close()
			}
		}
	})
}

func TestTrialOfASiteWithOneAddress(t *testing.T) {
	var requests atomic.Int64
	site := func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "99") {
			http.NotFound(w, r)
		}
	}
	for name, c := range map[string]struct {
		origin  http.HandlerFunc
		scanner bool
		exit    int
		want    string
	}{
		"only the front page exists": {exit: exitReverted, want: "returned 4xx", origin: func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/" {
				http.NotFound(w, r)
			}
		}},
		"a quarter of the requests fail": {exit: exitReverted, want: "returned 5xx", origin: func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/" && requests.Add(1)%3 == 0 {
				w.WriteHeader(http.StatusInternalServerError)
			}
		}},
		"a scanner shares the address": {exit: exitGood, want: "requests now fail (before: 0 of", origin: site, scanner: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startFleet(t, 1)
				f.edit("1", f.Serve(":0", site))
				f.Publish()
				f.tunnel("/", "/stories/1", "/stories/2", "/about")
				elapse(time.Minute)
				f.edit("2", f.Serve(":0", c.origin))
				if c.scanner {
					var started sync.WaitGroup
					defer started.Wait()
					started.Go(func() {
						wait.Sleep(t.Context(), time.Second)
						f.tunnel("/stories/99", "/x99.php")
					})
				}
				out, notes := f.gdn(c.exit, "apply", "--safe")
				wantText(t, out+notes, c.want)
			})
		})
	}
}
