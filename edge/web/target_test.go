package web

import (
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

// Resolving a proxied target in DNS would return the node's own address.
func TestProxiedCNAMEUsesOriginOfProxiedTarget(t *testing.T) {
	o := startOrigin(t)
	n := startNode(t, func(c *Config) { c.Resolver = nameserver(t, func(string) string { return "" }) })
	n.publish(site(o.address(), func(z *zone.Zone) {
		for name, target := range map[string]string{"shop.": "alias.", "alias.": "www."} {
			z.Records = append(z.Records, zone.Record{
				Name: zone.MustName(name + "example.com"), Type: zone.TypeCNAME,
				Content: target + "example.com", Proxied: true,
			})
		}
	}))
	if got := n.ask("GET", "shop.example.com", "/"); got.body != "origin" {
		t.Fatalf("got %d %q, want the origin's response", got.status, got.body)
	}
	if got := o.take()[0].host; got != "shop.example.com" {
		t.Errorf("Host = %q, want the client's", got)
	}
}
