package dns

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

func TestUpdateOverUDP(t *testing.T) {
	h := host(t, zoneOf(t, 1, "example.com"))
	h.put("example.com", withKeys)
	received, results := make(chan zonedns.Update, 3), make(chan int)
	h.config.Sockets = 1
	h.config.Update = func(ctx context.Context, u zonedns.Update) int {
		received <- u
		select {
		case rcode := <-results:
			return rcode
		case <-ctx.Done():
			return mdns.RcodeServerFailure
		}
	}
	conn, err := mdns.Dial("udp", served(t, h.config).Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	m := updateOf("example.com")
	plain, _ := m.Pack()
	wire, mac := updateKey.sign(t, m)
	replay := append([]byte{^wire[0]}, wire[1:]...) // the MAC does not cover the ID in the header
	query, _ := queryOf("example.com SOA").Pack()
	for _, message := range [][]byte{replay, wire, query} {
		conn.Write(message)
	}
	if got := updateKey.describe(t, read(t, conn), ""); got != "NOERROR" {
		t.Fatalf("a query behind a waiting update: %s", got)
	}
	results <- mdns.RcodeYXRrset
	for i := range 3 {
		if i == 2 {
			conn.Write(wire)
		}
		if got := updateKey.describe(t, read(t, conn), mac); got != "YXRRSET signed" {
			t.Errorf("response %d: %s", i, got)
		}
	}
	u := <-received
	if len(received) > 0 || !bytes.Equal(u.Message, plain) || u.Zone.String() != "example.com" || u.Key.String() != "update" ||
		u.Created != updateKey.access().Created || u.From != netip.MustParseAddr("127.0.0.1") {
		t.Errorf("%+v, and %d more", u, len(received))
	}
}

func TestUpdatesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, zoneOf(t, 1, "slow.example"), zoneOf(t, 2, "example.com"))
		h.put("slow.example", withKeys)
		h.put("example.com", withKeys)
		var calls atomic.Int32
		h.config.MaxConnectionsPerSource = 1000
		h.config.Update = func(_ context.Context, u zonedns.Update) int {
			if calls.Add(1); u.Zone.String() == "slow.example" {
				time.Sleep(20 * time.Second) // longer than the idle timeout
			}
			return mdns.RcodeSuccess
		}
		client := h.simulate()
		send := func(apex string, id int) func(want string) {
			m := updateOf(apex)
			m.Id = uint16(id)
			wire, mac := bothKey.sign(t, m)
			conn := h.write(client, wire)
			synctest.Wait()
			return func(want string) {
				t.Helper()
				if got := bothKey.describe(t, read(t, conn), mac); got != want {
					t.Errorf("%s %d: %s", apex, id, got)
				}
			}
		}
		const ok, busy = "NOERROR signed", "SERVFAIL signed: too many updates; try again later"
		var waiting []func(string)
		for i := range maxZoneUpdates + maxRetransmissions {
			waiting = append(waiting, send("slow.example", min(i, maxZoneUpdates-1)))
		}
		send("slow.example", maxZoneUpdates-1)("SERVFAIL signed: this update is still in progress")
		send("slow.example", 1000)(busy)
		send("example.com", 1)(ok)
		for _, expect := range waiting {
			expect(ok)
		}
		if n := calls.Load(); n != maxZoneUpdates+1 {
			t.Errorf("%d updates were applied", n)
		}

		// A full memory refuses new updates instead of forgetting one that could be replayed.
		h.updates.remembered.perZone = 1
		send("example.com", 2)(busy)
		time.Sleep(maxFudge * time.Second)
		send("example.com", 2)(ok)
		if n := len(h.updates.byMAC); n != 1 {
			t.Errorf("%d updates are remembered", n)
		}
	})
}

func TestQuotaLeavesRoomForOtherWorkspaces(t *testing.T) {
	q := quota{perNode: maxTransfers, perZone: maxZoneTransfers}
	var taken []int
	for _, workspace := range []string{"a", "b", "c"} {
		n := 0
		for q.take(tenant{workspace, zoneOf(t, n, "example.com").ID}) {
			n++
		}
		taken = append(taken, n)
	}
	if got := fmt.Sprint(taken); got != "[12 3 1]" {
		t.Errorf("the workspaces took %s", got)
	}
}
