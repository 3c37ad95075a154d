package compat

import (
	"crypto/sha512"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

const largeZoneRecords = 1000

// largeZone returns a zone file whose snapshot exceeds 48 KiB, so that a node stores it in chunks.
func largeZone() string {
	var zone strings.Builder
	for i := range largeZoneRecords {
		fmt.Fprintf(&zone, "host%d 300 TXT %s\n", i, largeZoneText(i))
	}
	return zone.String()
}

func largeZoneText(i int) string {
	return fmt.Sprintf("%x", sha512.Sum512(fmt.Append(nil, i)))
}

// No control plane runs, so the node can only serve what it finds in the chunks.
func TestReleasedChunkedNodeState(t *testing.T) {
	each(t, since(thirdRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "node-chunks")
		g = g.with(strings.Fields(readFile(t, g.dir, "env"))...).at(freeAddr(t))
		n := g.startNode("node")
		for i := range largeZoneRecords {
			name := fmt.Sprintf("host%d.example.com", i)
			n.expectDNS(t, name, dns.TypeTXT, strconv.Quote(largeZoneText(i)))
		}
		n.stop()
		g.expectIntactState("node")
	})
}
