package fleettest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestMixedConsentSharesATrial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		pipelines := f.pipelines(2)
		f.useTrials()
		sent := map[*client.Change]*pipeline{}
		f.together(func() {
			for i := range 33 {
				p, set := pipelines[i%2], changeSet(op("add", fmt.Sprint("k", i), "TXT", "text"))
				set.AcceptDisruption = i%3 == 0
				sent[p.send(set)] = p
			}
		})
		versions := map[uint64]bool{}
		for c, p := range sent {
			versions[p.await(c, client.ChangeServed).Version] = true
		}
		if len(versions) != 1 {
			t.Errorf("the changes took %d trials, want 1", len(versions))
		}
	})
}

func TestSharedTrialDoesNotSpreadConsent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		p := f.pipelines(1)[0]
		p.publish(changeSet(op("add", "used", "A", "192.0.2.7")))
		f.useTrials()
		var consenting, harmful, harmless *client.Change
		f.together(func() {
			consenting = p.send(disruptive(op("add", "a", "TXT", "text")))
			harmful = p.send(changeSet(op("delete", "used", "A")))
			harmless = p.send(changeSet(op("add", "b", "TXT", "text")))
			for range 20 { // only now does the deletion become harmful
				f.answers("used."+p.zone, dns.TypeA, "192.0.2.7")
			}
		})
		if c := p.await(harmful, client.ChangeFailed); c.Reason == nil || c.Reason.Code != "consent_required" {
			t.Errorf("the change without consent ended with %+v", c.Reason)
		}
		p.await(consenting, client.ChangeServed)
		p.await(harmless, client.ChangeServed)
		f.answers("used."+p.zone, dns.TypeA, "192.0.2.7")
	})
}

// Without its consent, the deletion would get a bake, which would undo it when the name is queried.
func TestSharedTrialDoesNotTakeConsentAway(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		p := f.pipelines(1)[0]
		f.useTrials()
		var before, deletion, after *client.Change
		f.together(func() {
			before = p.send(changeSet(op("add", "a", "TXT", "text")))
			deletion = p.send(disruptive(op("delete", "www", "A")))
			after = p.send(changeSet(op("add", "b", "TXT", "text")))
		})
		before, deletion, after = p.await(before, client.ChangeServed), p.await(deletion, client.ChangeServed), p.await(after, client.ChangeServed)
		if before.Version >= deletion.Version || deletion.Version >= after.Version {
			t.Errorf("the versions are %d, %d and %d, want one each in order", before.Version, deletion.Version, after.Version)
		}
		for range 60 {
			f.answers("www."+p.zone, dns.TypeA)
			elapse(time.Second)
		}
	})
}
