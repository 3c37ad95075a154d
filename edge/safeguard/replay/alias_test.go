package replay

import (
	"context"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/dns"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestChangeOfRecordToAlias(t *testing.T) {
	for target, want := range map[string]string{
		"same.example.com.":    "",
		"unknown.example.org.": "! 1 A query: answered → SERVFAIL",
	} {
		before := compile(nil, 1, site())
		after := compile(before, 2, site(record("db", "ALIAS", target), record("same", "A", "192.0.2.2")))
		if got := firstEffect((&Comparison{Before: before, After: after}).runUntimed(t, visited(before))); got != want {
			t.Errorf("%s: got %q, want %q", target, got, want)
		}
	}
}

func TestRemovingAnAliasTargetInAnotherZoneIsHarmful(t *testing.T) {
	other := &zone.Zone{ID: "0198c5a0-0000-7000-8000-000000000002", Name: zone.MustName("example.net")}
	record("@", "ALIAS", "db.example.com.")(other)
	var live edge.Live
	live.Store(compile(nil, 1, site(), other))
	recorder := traffic.NewRecorder(time.Now)
	server := must(dns.NewServer(dns.Config{Live: &live, Addr: "127.0.0.1:0", Traffic: recorder}))
	must(0, server.Listen())
	served := make(chan error, 1)
	go func() { served <- server.Serve(context.Background()) }()
	must(mdns.Exchange(new(mdns.Msg).SetQuestion("example.net.", mdns.TypeA), server.Addr().String()))
	server.Close()
	must(0, <-served)

	after := compile(live.Load(), 2, site(record("db", "", "")), other)
	impact := (&Comparison{Before: live.Load(), After: after}).runUntimed(t, recorder)
	if got, want := firstEffect(impact), "! 1 A query: answered → SERVFAIL"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
