package run_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/run"
)

func TestTrialCountsOnlyRelatedSessions(t *testing.T) {
	for broker, want := range map[string]barrier.State{"other-target": barrier.Confirmed, "target": barrier.Reverted} {
		t.Run(broker, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				more := "  - {id: c, kind: mqtt, url: 'mqtt://" + broker + "'}\nroutes:\n" +
					"  - {id: s, from: {session: a, topic: alarm}, to: {session: c, topic: hangup}}"
				n := newNetwork()
				c := startCohort(t, strings.Replace(cohortDocument("mqtt://source", "mqtt://target"), "routes:", more, 1), n)
				if _, err := c.put(0, 1, ">= 0.0", "> -1.0"); err != nil {
					t.Fatal(err)
				}
				<-time.After(3 * time.Second)
				n.publish("alarm", "")
				n.flush()
				c.decided(want, "")
			})
		})
	}
}

func TestUntouchedRouteCountsOnASharedSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		c := startCohort(t, cohortDocument("mqtt://source", "mqtt://target"), n)
		n.send(100)
		if _, err := c.put(0, 1, "routes:", "routes:\n  - {id: s, from: {session: a, topic: alarm}, to: {session: b, topic: alarm}}"); err != nil {
			t.Fatal(err)
		}
		<-time.After(3 * time.Second)
		for range 50 {
			n.publish("in/x", "not JSON")
		}
		n.flush()
		c.decided(barrier.Reverted, "route r: 50 of 50 messages failed")
	})
}

func TestRouteForwardsWhileAnotherDrains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		text := cohortDocument("mqtt://source", "mqtt://target") + "  - {id: s, from: {session: a, topic: alarm}, to: {session: b, topic: out/silent}}"
		n, m := newNetwork(), &member{run.New(run.Options{}), t}
		m.SetSessions(n.session)
		defer m.stop()
		m.swap(text)
		synctest.Wait()
		n.publish("alarm", "")
		n.flush()
		forwarded := make(chan int, 1)
		time.AfterFunc(2*time.Second, func() {
			n.send(10)
			forwarded <- len(n.delivered())
		})
		m.swap(strings.ReplaceAll(text, "out/", "new/"))
		if during := <-forwarded; during != 10 || len(n.delivered()) != 10 {
			t.Errorf("%d of 10 messages arrived during the drain, and %d in all", during, len(n.delivered()))
		}
	})
}
