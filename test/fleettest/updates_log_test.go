package fleettest_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// everyNodeHas checks the TXT values of a name, a second after an update.
func (u updater) everyNodeHas(name string, want ...string) {
	u.f.t.Helper()
	elapse(time.Second)
	for _, n := range u.f.Nodes {
		m, err := n.Lookup(name+"."+u.zone, dns.TypeTXT)
		u.f.Must(m, err)
		var got []string
		for _, rr := range m.Answer {
			got = append(got, rr.(*dns.TXT).Txt...)
		}
		if !slices.Equal(got, want) {
			u.f.t.Errorf("%s answers %s with %q, want %q", n.Name, name, got, want)
		}
	}
}

// ask sends a message with the signature that it has at a given time.
func (u updater) ask(n *rig.Node, m *dns.Msg, signed time.Time) (*dns.Msg, error) {
	name := u.key.Name + "."
	c := &dns.Client{Net: "tcp", Timeout: time.Minute, TsigSecret: map[string]string{name: u.key.Secret}}
	conn, err := network.DialDNS(network.NewContext(u.f.t.Context(), u.f.Local), c, n.DNSAddr())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	reply, _, err := c.ExchangeWithConn(m.Copy().SetTsig(name, u.key.Algorithm+".", 300, signed.Unix()), conn)
	return reply, err
}

// wantSettledAs waits until the zone has no unfinished change, and checks a saved TXT set.
func (u updater) wantSettledAs(name string, want ...string) {
	u.f.t.Helper()
	u.settled()
	set, _, err := u.RecordSet(u.f.t.Context(), u.zone, name, "TXT")
	u.f.Must(set, err)
	if !slices.Equal(set.Contents, want) {
		u.f.t.Errorf("%s is saved as %q, want %q", name, set.Contents, want)
	}
}

// wantPublished is like wantSettledAs, and also checks the nodes. It needs a simulated clock.
func (u updater) wantPublished(name string, want ...string) {
	u.f.t.Helper()
	u.wantSettledAs(name, want...)
	u.everyNodeHas(name, want...)
}

func TestUpdatesAreServedDuringAFreeze(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 2)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns", Allow: []string{"transfer"}})
		f.gdn(exitGood, "change", "freeze")
		before := f.wantTransfer(u.zone, u.key, "www")
		u.want("NOERROR", "add host TXT one", "delete www A")
		u.serves("host", dns.TypeTXT, 1)
		u.serves("www", dns.TypeA, 0)
		if serial := f.wantTransfer(u.zone, u.key, `TXT\s+"one"`); serial <= before {
			t.Errorf("the serial went from %d to %d", before, serial)
		}

		u.want("NOERROR", "add host TXT mistake")
		mistake := u.last()
		u.want("NOERROR", "add host TXT two")
		f.gdn(exitGood, "undo", mistake.ID)
		elapse(time.Second)
		u.everyNodeHas("host", "one", "two")

		f.Nodes[0].Stop()
		f.Disconnect("edge-1")
		f.Nodes[0].Start()
		u.serves("host", dns.TypeTXT, 2)
		f.Reconnect("edge-1")

		// A refused update does not take those of its batch with it.
		f.Must(u.admin.AddRecord(t.Context(), u.zone, client.RecordEdit{Name: "www", Type: "A", Content: "192.0.2.9"}))
		var clients sync.WaitGroup
		for i := range 6 {
			line, want := fmt.Sprint("add many TXT ", i), "NOERROR"
			if i == 3 {
				line, want = "add www A 192.0.2.3", "REFUSED"
			}
			clients.Go(func() {
				if got := u.exchange(f.Nodes[1], line); got != want {
					t.Errorf("%s: got %s, want %s", line, got, want)
				}
			})
		}
		clients.Wait()
		f.gdn(exitGood, "change", "resume")
		u.wantPublished("host", "one", "two")
		u.wantPublished("many", "0", "1", "2", "4", "5")
		u.serves("www", dns.TypeA, 0)
		u.wantPending(true)
	})
}

func TestUpdateOutlastsTheTrialOfItsZone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 2)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns", Allow: []string{"transfer"}})
		f.Must(u.EnableDNSSEC(t.Context(), u.zone, client.EnableDNSSEC{}))
		f.Must(u.admin.AddRecord(t.Context(), u.zone, client.RecordEdit{Name: "tried", Type: "TXT", Content: "new"}))
		id := f.StartRollout(window(10*time.Minute, 5*time.Minute))
		f.answers("tried."+u.zone, dns.TypeTXT, "new")

		u.want("NOERROR", "add host 600 TXT one", "delete www A")
		u.everyNodeHas("host", "one")
		u.everyNodeHas("tried", "new")
		u.wantTTL("host", 600) // the trial caps only what it changes itself
		// The chain of the confirmed content has the new name, and neither tried nor www.
		f.wantTransfer(u.zone, u.key, `host\.t0\.example\.\s+\d+\s+IN\s+NSEC\s+t0\.example\. TXT`)
		u.queryFromManyResolvers("www")
		if ro := f.Rollout(id); !ro.Open {
			t.Fatalf("the update ended the trial: %+v", ro)
		}
		f.gdn(exitGood, "change", "freeze")
		f.gdn(exitGood, "rollout", "revert", id)
		f.AwaitEnd(id, barrier.Reverted)
		u.everyNodeHas("host", "one")
		u.everyNodeHas("tried")
		f.gdn(exitGood, "change", "resume")
		u.wantPublished("host", "one")
	})
}

func (u updater) wantTTL(name string, want uint32) {
	u.f.t.Helper()
	m, err := u.f.Nodes[0].Lookup(name+"."+u.zone, dns.TypeTXT)
	if err != nil || len(m.Answer) == 0 || m.Answer[0].Header().Ttl != want {
		u.f.t.Errorf("%s: got %v, %v, want the TTL %d", name, m, err, want)
	}
}

func TestValuesAtAChallengeNameAreServedAsWritten(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns"})
		for _, ttl := range []uint32{120, 0} {
			u.want("NOERROR", fmt.Sprintf("add _acme-challenge %d TXT %s", ttl, strings.Repeat("x", 43)))
			u.wantTTL("_acme-challenge", ttl)
		}
		if c := u.last(); c.ID != "" {
			t.Errorf("a challenge made the change %+v", c)
		}
		u.want("NOERROR", "add _acme-challenge.app 600 TXT lasting")
		u.wantTTL("_acme-challenge.app", 600)
		u.wantPublished("_acme-challenge.app", "lasting")

		u.want("NOERROR", "add *.sites A 192.0.2.8")
		u.want("NOERROR", "add _acme-challenge.shop.sites TXT short")
		u.serves("shop.sites", dns.TypeA, 1)
	})
}

func TestCopyOfAnUpdateIsNotAppliedAgain(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startKeyedFleet(t, 2, database)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns"})
		signed := time.Now()
		messages := map[*dns.Msg]int{
			u.message("add first TXT x"):                       dns.RcodeSuccess,
			u.message("delete second TXT"):                     dns.RcodeSuccess,
			u.message("present second TXT", "add third TXT x"): dns.RcodeNXRrset,
		}
		sendAll := func(n *rig.Node) {
			for m, want := range messages {
				if reply, err := u.ask(n, m, signed); err != nil || reply.Rcode != want {
					t.Errorf("%s, %v: got %v, %v", n.Name, m.Ns, reply, err)
				}
			}
		}
		sendAll(f.Nodes[0])
		u.want("NOERROR", "delete first TXT", "add second TXT x")
		sendAll(f.Nodes[1])
		f.Nodes[0].Stop()
		f.Nodes[0].Start()
		sendAll(f.Nodes[0])
		u.serves("first", dns.TypeTXT, 0)
		u.serves("second", dns.TypeTXT, 1)
		u.serves("third", dns.TypeTXT, 0)
	})
}

// beyondTheLog returns an update that is too large for the log.
func beyondTheLog() (lines []string) {
	for i := range 200 {
		lines = append(lines, randomValues(fmt.Sprint("n", i), 1)...)
	}
	return lines
}

func TestUpdateWaitsWhileTheLogIsFull(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns"})
		id := u.startTrial()
		u.want("NOERROR", append(beyondTheLog(), "add host TXT first")...)
		f.prints([]string{"change", "show", u.last().ID}, "too many unpublished updates")
		u.want("NOERROR", "delete host TXT", "add host TXT second")
		f.prints([]string{"change", "show", u.last().ID}, "depends on an earlier change")
		u.serves("host", dns.TypeTXT, 0)
		u.want("NOERROR", "add other TXT x")
		u.serves("other", dns.TypeTXT, 1)
		u.revertTrial(id)
		u.wantPublished("host", "second")
	})
}

func TestNodesReturnTheUpdatesThatAFailoverLost(t *testing.T) {
	for name, updatesAtOnce := range map[string]bool{"idle": false, "busy": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				var cfg controlhost.ControlConfig
				f := startKeyedFleet(t, 2, rig.WithControl(func(c *controlhost.ControlConfig) { cfg = *c }))
				u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns"})
				f.gdn(exitGood, "change", "freeze")
				u.want("NOERROR", "add host TXT old")
				failOver := f.backUpControl(cfg)
				u.want("NOERROR", "delete host TXT", "add host TXT lost")
				want := []string{"lost"}
				u.everyNodeHas("host", want...)

				failOver()
				if updatesAtOnce {
					u.want("NOERROR", "add host TXT new")
					u.serves("host", dns.TypeTXT, 2)
					want = append(want, "new")
				}
				elapse(20 * time.Second)
				u.everyNodeHas("host", want...)
				f.gdn(exitGood, "change", "resume")
				u.wantPublished("host", want...)
			})
		})
	}
}

// The backup already has the values that these updates ask for, but the nodes do not.
func TestUpdatesRightAfterARestoreAreNotLost(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var cfg controlhost.ControlConfig
		f := startKeyedFleet(t, 2, rig.WithControl(func(c *controlhost.ControlConfig) { cfg = *c }))
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns"})
		u.want("NOERROR", "add host TXT first")
		u.wantPublished("host", "first")
		backup := filepath.Join(t.TempDir(), "backup.db")
		f.Must(nil, store.Backup(t.Context(), cfg.DatabaseURL, backup))
		u.want("NOERROR", "delete host TXT", "add host TXT second", "add gone TXT second", "add lock TXT second")
		u.wantPublished("host", "second")

		cfg.Listen, cfg.DatabaseURL = f.Control.Addr(), "sqlite:"+backup
		f.Must(nil, f.Control.Close(t.Context()))
		elapse(30 * time.Second)
		plane, err := controlhost.StartControl(t.Context(), cfg)
		f.Must(plane, err)
		t.Cleanup(func() { f.Must(nil, plane.Close(context.Background())) })
		u.want("NOERROR", "delete host TXT", "add host TXT first")
		u.want("SERVFAIL", "absent lock TXT", "add lock TXT mine")
		u.want("NOERROR", "delete gone TXT")
		u.serves("gone", dns.TypeTXT, 0)

		elapse(time.Minute)
		u.want("SERVFAIL", "absent lock TXT", "add lock TXT mine")
		f.gdn(exitGood, "recover", "--adopt")
		elapse(20 * time.Second)
		u.want("YXDOMAIN", "absent lock TXT", "add lock TXT mine")
		u.wantPublished("host", "first")
		u.everyNodeHas("gone")
		u.everyNodeHas("lock", "second")
	})
}

func TestDraftThatWaitsInTheQueueDoesNotBlockUpdates(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns"})
		f.gdn(exitGood, "change", "freeze")
		f.Must(u.admin.AddRecord(t.Context(), u.zone, client.RecordEdit{Name: "host", Type: "TXT", Content: "0"}))
		u.want("REFUSED", "add host TXT 1")
		f.gdn(exitGood, "apply", "--safe", "--zone", u.zone, "--wait=false")
		for _, value := range []string{"1", "2", "3"} {
			if took := u.want("NOERROR", "add host TXT "+value); took >= time.Second {
				t.Errorf("the response waited for %s of simulated time", took)
			}
		}
		f.gdn(exitGood, "change", "resume")
		u.wantPublished("host", "0", "1", "2", "3")
		u.wantPending(false)
	})
}
