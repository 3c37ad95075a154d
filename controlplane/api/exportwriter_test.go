package api_test

import (
	"context"
	"fmt"
	"io"
	"slices"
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
	_, err := operator.CreateZone(t.Context(), client.NewZone{Name: "a.example"})
	p.must(err)

	page, err := operator.ZoneContents(t.Context(), "", client.PageOptions{})
	p.must(err)
	if len(page.Items) != 2 {
		t.Fatalf("got %d zones, want 2", len(page.Items))
	}
	for _, z := range page.Items {
		list := func(ctx context.Context, o client.PageOptions) (*client.Page[client.Record], error) {
			return operator.Records(ctx, z.Name, client.RecordFilter{}, o)
		}
		var want []client.Record
		for r, err := range client.All(t.Context(), list) {
			p.must(err)
			want = append(want, r)
		}
		if !slices.Equal(z.Records, want) {
			t.Errorf("%s: its %d records differ from the %d of its listing", z.Name, len(z.Records), len(want))
		}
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
