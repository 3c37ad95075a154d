package fleettest_test

import (
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func TestSiteThatANodeRefusesNeedsConsent(t *testing.T) {
	for name, published := range map[string]bool{"first version": false, "later version": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startFleet(t, 2)
				if published {
					f.Edit("v TXT 1")
					f.Publish()
				}
				f.Nodes[1].Reconfigure(func(c *edgehost.EdgeConfig) {
					c.AllowedOrigins = []netip.Prefix{netip.MustParsePrefix("127.0.0.9/32")}
				})
				elapse(5 * time.Second)
				f.matches("doctor", `warning +settings +edge-2 does not allow 127\.0\.0\.0/8`, "gdn join")

				f.gdn(exitGood, "site", "add", "www.example.com", "--origin", f.Origin("page"), "--no-tls")
				out, errs := f.gdn(exitError, "apply", "--safe")
				out += errs
				if !strings.Contains(out, "node edge-2") || strings.Contains(out, "start the server") {
					t.Errorf("the refusal is:\n%s", out)
				}
				f.gdn(exitGood, "apply", "--safe", regexp.MustCompile(`--accept=\w+`).FindString(out))
				f.gdn(exitGood, "record", "add", "example.com", "next", "TXT", "text", "--publish")
			})
		})
	}
}

func TestAdviceHasTheWholeAllowList(t *testing.T) {
	simulate(t, func(t *testing.T) {
		allowed, other := t.TempDir(), t.TempDir()
		f := startFleet(t, 1, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.AllowedFiles = []string{allowed} }))
		f.Edit("v TXT 1")
		f.Publish()
		f.rejects([]string{"site", "add", "www.example.com", "--origin", "10.0.0.9:80"}, "GUARDYN_ALLOWED_ORIGINS=127.0.0.0/8,10.0.0.9")
		f.gdn(exitGood, "site", "add", "www.example.com", "--files", other, "--no-tls")
		f.rejects([]string{"apply", "--safe"}, "node edge-1", "GUARDYN_ALLOWED_FILES="+allowed+","+other)
	})
}

func TestAdviceAllowsAllNewOrigins(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		allow := func(addresses ...string) {
			var ranges []netip.Prefix
			for _, a := range addresses {
				ranges = append(ranges, netip.MustParsePrefix(a+"/32"))
			}
			f.Nodes[1].Reconfigure(func(c *edgehost.EdgeConfig) { c.AllowedOrigins = ranges })
			elapse(5 * time.Second)
		}
		allow("127.0.0.9")
		f.gdn(exitGood, "site", "add", "www.example.com", "--origin", "127.0.0.2:3000", "--no-tls")
		f.gdn(exitGood, "site", "add", "www.example.net", "--origin", "127.0.0.3:3000", "--no-tls")

		out, errs := f.gdn(exitError, "apply", "--safe")
		advice := regexp.MustCompile(`GUARDYN_ALLOWED_ORIGINS=(\S+)`).FindStringSubmatch(out + errs)
		if advice == nil {
			t.Fatalf("the refusal has no setting:\n%s%s", out, errs)
		}
		allow(strings.Split(advice[1], ",")...)
		f.gdn(exitGood, "apply", "--safe")
	})
}

// Only the node finds this refusal, because the control plane ignores the addresses that it does not allow.
func TestOriginWhoseNameANodeRefusesNeedsConsent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startRestorable(t)
		f.gdn(exitGood, "site", "add", "www.own.example", "--origin", "localhost:3000", "--no-tls")
		f.cfg.AllowedOrigins = nil
		f.restart()
		for _, n := range f.Nodes {
			n.Reconfigure(func(c *edgehost.EdgeConfig) { c.AllowedOrigins = nil })
		}
		elapse(10 * time.Second)
		f.rejects([]string{"apply", "--safe"}, "private address that is not allowed on node", "edge-1", "--accept=")
	})
}
