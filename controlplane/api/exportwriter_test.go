package api_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

var exportTargets = []string{"/v1/zone-contents", "/v1/zones/example.com/export"}

// importLargeZone makes an export several times as large as what a connection in memory holds.
func (p *plane) importLargeZone() {
	p.t.Helper()
	p.publish("one")
	text := strings.Repeat(" "+strings.Repeat("x", 200), 20)
	var file strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&file, "t%d 300 TXT%s\n", i, text)
	}
	_, err := p.client("operator").ImportZone(p.t.Context(), "example.com", strings.NewReader(file.String()), client.ImportOptions{})
	p.must(err)
}

func TestLargeZoneContentsAreStreamedWhole(t *testing.T) {
	p := newPlane(t)
	p.importLargeZone()
	operator := p.client("operator")
	z, err := operator.Zone(t.Context(), "example.com")
	p.must(err)

	page, err := operator.ZoneContents(t.Context(), "example.com", client.PageOptions{})
	p.must(err)
	if got := len(page.Items[0].Records); got != z.Records {
		t.Errorf("got %d records, want %d", got, z.Records)
	}
	response := p.request("operator", "GET", "/v1/zone-contents", "")
	if length := response.header.Get("Content-Length"); length != "" {
		t.Errorf("the control plane built all %s bytes in memory", length)
	}
}

func TestExportWaitsForASlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlane(t, inMemory)
		p.importLargeZone()
		for _, target := range exportTargets {
			body := p.download("operator", target)
			time.Sleep(4 * time.Minute)
			if _, err := io.Copy(io.Discard, body); err != nil {
				t.Errorf("%s: %v", target, err)
			}
		}
	})
}

func TestAbandonedExportIsNoServerError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log syncBuffer
		p := newPlane(t, inMemory, func(c *planeConfig) { c.logs = &log })
		p.importLargeZone()
		for _, target := range exportTargets {
			p.download("operator", target)
		}
		time.Sleep(6 * time.Minute)

		text := log.String()
		if strings.Count(text, "response aborted") != len(exportTargets) || strings.Contains(text, "level=ERROR") {
			t.Errorf("want a warning for each export, and no error:\n%s", text)
		}
	})
}
