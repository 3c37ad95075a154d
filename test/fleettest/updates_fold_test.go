package fleettest_test

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// untilFolded is longer than an update rests in the log.
const untilFolded = 65 * time.Second

// An office has 480 hosts, whose leases do not fit in one log.
const officeFloors, officeHosts = 16, 30

func (u updater) registerOffice() {
	for floor := range officeFloors {
		u.eachName(officeHosts, func(host string) []string {
			name := fmt.Sprint(host, ".floor", floor)
			return []string{"absent " + name + " A", "add " + name + " A 192.0.2.7", "add " + name + " DHCID AAEB" + (rand.Text() + rand.Text())[:44]}
		})
		elapse(100 * time.Millisecond)
	}
}

func (u updater) missingHosts() (missing int) {
	for i := range officeFloors * officeHosts {
		m, err := u.f.Nodes[0].Lookup(fmt.Sprintf("host%d.floor%d.%s", i%officeHosts, i/officeHosts, u.zone), dns.TypeA)
		u.f.Must(m, err)
		missing += 1 - len(m.Answer)
		elapse(time.Millisecond) // until the connection is closed
	}
	return missing
}

func TestFoldsPassWhatHoldsTheQueue(t *testing.T) {
	for name, hold := range map[string]func(fleet){
		"freeze": func(f fleet) { f.gdn(exitGood, "change", "freeze") },
		"dead member": func(f fleet) {
			f.gdn(exitGood, "cluster", "set", "rollout=coordinated")
			f.Nodes[1].Crash()
			elapse(2 * time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startKeyedFleet(t, 2)
				u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "dhcp"})
				hold(f)
				u.send(changeSet(op("set", "waiting", "TXT", "x")))
				f.Must(u.admin.AddRecord(t.Context(), u.zone, client.RecordEdit{Name: "draft", Type: "TXT", Content: "x"}))
				elapse(time.Minute)
				u.registerOffice()
				if n := u.missingHosts(); n > 0 {
					t.Errorf("%d acknowledged hosts are not served", n)
				}
				u.serves("waiting", dns.TypeTXT, 0)
				u.serves("draft", dns.TypeTXT, 0)
			})
		})
	}
}

func TestFoldWaitsForALongTrial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "dhcp"})
		id := u.startTrial()
		u.registerOffice()
		elapse(untilFolded)
		f.prints([]string{"status", "--zone", u.zone}, fmt.Sprintf("nodes do not yet serve %d dynamic updates", u.missingHosts()))
		u.want("YXDOMAIN", "absent host0.floor15 A", "add host0.floor15 A 192.0.2.8")

		f.gdn(exitGood, "change", "freeze")
		u.revertTrial(id)
		elapse(15 * time.Second)
		if n := u.missingHosts(); n > 0 {
			t.Errorf("%d acknowledged hosts are lost", n)
		}
		u.everyNodeHas("tried")
		if out, _ := f.gdn(exitGood, "status", "--zone", u.zone); strings.Contains(out, "do not yet serve") {
			t.Errorf("the warning remains:\n%s", out)
		}
	})
}

// startTrial opens a long rollout of the zone, which keeps updates in the log.
func (u updater) startTrial() (id string) {
	f := u.f
	f.Must(u.admin.AddRecord(f.t.Context(), u.zone, client.RecordEdit{Name: "tried", Type: "TXT", Content: "new"}))
	id = f.StartRollout(window(20*time.Minute, 10*time.Minute))
	f.answers("tried."+u.zone, dns.TypeTXT, "new")
	return id
}

func (u updater) revertTrial(id string) {
	u.f.gdn(exitGood, "rollout", "revert", id)
	u.f.AwaitEnd(id, barrier.Reverted)
}

func TestFoldsOfSteadyLeasesHideNobody(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "dhcp"})
		byPerson := u.publish(changeSet(op("set", "note", "TXT", "by-a-person")))
		for i := range 600 {
			name := fmt.Sprint("host", i%100)
			u.want("NOERROR", "delete "+name+" TXT", fmt.Sprint("add ", name, " TXT ", i))
			if i%20 == 0 { // reading makes no version
				f.Must(u.Records(t.Context(), u.zone, client.RecordFilter{}, client.PageOptions{}))
			}
			elapse(time.Second)
		}
		versions := f.Nodes[0].Status().Version - byPerson.Version
		if t.Logf("%d versions", versions); versions == 0 || versions > 20 {
			t.Error("want 1 to 20")
		}
		f.prints([]string{"history", "--limit", "3"}, "by-a-person", fmt.Sprint("only dynamic updates since v", byPerson.Version))
		f.prints([]string{"history", "--limit", "3", "--zone", u.zone}, "by-a-person", "the last of 600 dynamic updates")
	})
}

func TestFoldChangesNothingForReaders(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startKeyedFleet(t, 1, database)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "dhcp"})
		editor, _ := u.as("editor", "editor", nil)
		version := u.publish(changeSet(op("set", "a", "TXT", "gone"), op("set", "c", "TXT", "kept"))).Version
		u.want("NOERROR", "delete a TXT", "add b TXT first", "add c 60 TXT new", "add z TXT last")
		u.want("NOERROR", "add b TXT second", "add long TXT "+strings.Repeat("x", 250)+" "+strings.Repeat("y", 250))
		read := func() (lines []string) {
			for o := (client.PageOptions{Limit: 1}); ; {
				page, err := u.Records(t.Context(), u.zone, client.RecordFilter{}, o)
				f.Must(page, err)
				for _, r := range page.Items {
					lines = append(lines, fmt.Sprintln(r.ID, r.Name, r.TTL, r.Content, r.TSIGKey))
				}
				if o.Cursor = page.Next; o.Cursor == "" {
					export, _ := editor.gdn(exitGood, "zone", "export", u.zone)
					dir := t.TempDir()
					editor.gdn(exitGood, "export", u.zone, "-o", dir)
					yaml, err := os.ReadFile(filepath.Join(dir, u.zone+".yaml"))
					f.Must(yaml, err)
					return append(lines, export, string(yaml))
				}
			}
		}
		before := read()
		if now := f.Nodes[0].Status().Version; now != version {
			t.Errorf("v%d is live before the fold, want v%d", now, version)
		}
		u.wantPending(false)
		u.settled()
		if after := read(); !slices.Equal(before, after) {
			t.Errorf("before the fold:\n%s\nafter it:\n%s", before, after)
		}

		// An edit finds a record that is only in the log.
		u.want("NOERROR", "add fresh TXT x")
		editor.gdn(exitGood, "record", "rm", u.zone, "fresh", "TXT", "x")
		f.Publish()
		f.answers("fresh."+u.zone, dns.TypeTXT)
		f.prints([]string{"history"}, "only dynamic updates since")
		f.prints([]string{"history", "--zone", u.zone}, "the last of 3 dynamic updates")
		f.gdn(exitGood, "rollback", "--emergency")
	})
}

func TestFoldKeepsTheOrderOfEachName(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "dhcp"})
		u.publish(changeSet(op("set", "printer", "TXT", "old")))
		f.gdn(exitGood, "change", "freeze")
		removal := u.send(changeSet(op("delete", "printer", "TXT")))
		u.want("YXDOMAIN", "absent printer TXT", "add printer TXT rival")
		u.want("NOERROR", "present printer TXT", "add printer TXT new")
		u.want("NOERROR", "add laptop TXT x")
		elapse(untilFolded)
		if n := u.unfinished(); n != 2 {
			t.Errorf("%d changes wait, want those of printer", n)
		}
		f.gdn(exitGood, "undo", u.last().ID)
		u.everyNodeHas("laptop")
		f.gdn(exitGood, "change", "resume")
		u.await(removal, client.ChangeServed)
		u.wantPublished("printer", "new")
	})
}

func TestFoldDoesNotRedirectAnEmergencyRollback(t *testing.T) {
	for name, mistake := range map[string]func(fleet){
		"bake": func(f fleet) {
			f.prepareMisrouting()
			f.misroute(blockCheckout)
			f.applySafely()
			f.browse("checkout", rollbackSeconds)
		},
		"undo": func(f fleet) {
			f.block(blockCheckout)
			f.gdn(exitGood, "undo", f.applySafely())
		},
		"trial": func(f fleet) {
			f.browse("", 5)
			f.breakOrigin("bad")
			id := f.StartRollout(window(time.Minute, 30*time.Second))
			f.browse("", 30)
			f.AwaitEnd(id, barrier.Reverted)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startKeyedFleet(t, 1)
				u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "dhcp"})
				f.edit("good", f.Origin("page"))
				f.Publish()
				mistake(f)
				u.want("NOERROR", "add host TXT x")
				u.settled()
				f.prints([]string{"rollback", "--emergency"}, "just before this command")
				f.serves("good", "page", f.Nodes...)
				u.everyNodeHas("host", "x")
			})
		})
	}
}

func TestFoldsDoNotStopRepeatedRollbacks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "dhcp"})
		origin := f.Origin("page")
		for _, text := range []string{"1", "2", "3"} {
			f.edit(text, origin)
			f.Publish()
			u.want("NOERROR", "add host TXT "+text)
			u.settled()
		}
		for _, text := range []string{"2", "1"} {
			f.gdn(exitGood, "rollback", "--accept-disruption")
			f.serves(text, "page", f.Nodes...)
			u.everyNodeHas("host", "1", "2", "3")
		}
	})
}

func TestFoldPrecedesTheEndOfAKey(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "dhcp"})
		f.useTrials()
		u.want("NOERROR", "add host TXT x")
		f.Must(u.RevokeTSIGKey(t.Context(), u.zone, "dhcp"))
		elapse(untilFolded)
		u.everyNodeHas("host", "x")
		if c := u.last(); c.Method != "direct" {
			t.Errorf("the fold had the method %q", c.Method)
		}
	})
}

func TestEditsWhileNoFoldIsPossible(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "dhcp"})
		editor, _ := u.as("editor", "editor", nil)
		id := u.startTrial()
		const digest = "AAEBAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4fICE="
		u.want("NOERROR", "add edited TXT lease", "add removed TXT lease", "add host DHCID "+digest)
		f.answers("host."+u.zone, dns.TypeDHCID, digest)
		editor.gdn(exitGood, "record", "set", u.zone, "edited", "TXT", "draft")
		editor.prints([]string{"record", "list", u.zone}, "draft")
		editor.rejects([]string{"record", "rm", u.zone, "removed", "TXT"}, "its dynamic update waits", "--now")
		removal := u.send(changeSet(op("remove", "removed", "TXT", "lease")))
		u.revertTrial(id)
		u.await(removal, client.ChangeServed)
		u.everyNodeHas("removed")
		u.everyNodeHas("edited", "lease")
		u.wantSettledAs("edited", "draft")
	})
}

func TestRestoreBetweenAnUpdateAndItsFold(t *testing.T) {
	for _, untilRecovery := range []time.Duration{20 * time.Second, 2 * untilFolded} {
		t.Run(untilRecovery.String(), func(t *testing.T) { restoreBeforeAFold(t, untilRecovery) })
	}
}

func restoreBeforeAFold(t *testing.T, untilRecovery time.Duration) {
	simulate(t, func(t *testing.T) {
		var cfg controlhost.ControlConfig
		f := startKeyedFleet(t, 1, rig.WithControl(func(c *controlhost.ControlConfig) { cfg = *c }))
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "dhcp"})
		u.want("NOERROR", "add host TXT first", "add kept TXT x")
		restore := f.backUpControl(cfg)
		u.want("NOERROR", "delete host TXT", "add host TXT second")
		u.wantPublished("host", "second")
		u.want("NOERROR", "add late TXT x")
		version := f.Nodes[0].Status().Version

		restore()
		elapse(untilRecovery)
		if now := f.Nodes[0].Status().Version; now != version {
			t.Errorf("v%d was published before the recovery", now)
		}
		f.gdn(exitGood, "recover", "--adopt")
		elapse(2 * untilFolded)
		u.wantPublished("host", "second")
		u.wantPublished("kept", "x")
		u.wantPublished("late", "x")
		if out, _ := f.gdn(exitGood, "status", "--zone", u.zone); strings.Contains(out, "send the update again") {
			t.Errorf("a served update counts as failed:\n%s", out)
		}
	})
}
