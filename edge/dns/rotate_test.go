package dns_test

import (
	"fmt"
	"testing"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/dns"
)

func TestAddressesRotate(t *testing.T) {
	z := newZone(t, 1, "example.com", "a A 192.0.2.1", "a A 192.0.2.2", "a A 192.0.2.3", "a AAAA ::1", "a AAAA ::2", "a AAAA ::3",
		"cname CNAME a.example.com", "alias ALIAS a.example.com")
	view, err := edge.Compile(nil, newSnapshot(t, 1, z), 1, edge.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var live edge.Live
	live.Store(view)
	server := start(t, dns.Config{Live: &live})
	for _, name := range []string{"a", "cname", "alias"} {
		for _, qtype := range []uint16{mdns.TypeA, mdns.TypeAAAA} {
			for id, want := range []string{"123", "231", "312", "123"} {
				q := new(mdns.Msg).SetQuestion(name+".example.com.", qtype)
				q.Id = uint16(id)
				var got string
				for i, rr := range ask(t, server, "udp", q).Answer {
					if text := fmt.Sprint(rr); name != "cname" || i > 0 {
						got += text[len(text)-1:]
					}
				}
				if got != want {
					t.Errorf("%s %s with ID %d: got the order %s, want %s", name, mdns.Type(qtype), id, got, want)
				}
			}
		}
	}
}
