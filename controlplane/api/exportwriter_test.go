package api_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/support/memnet"
)

var exportTargets = []string{"/v1/zone-contents", "/v1/zones/example.com/export"}

// importLargeZone makes an export several times as large as what a connection in memory holds.
func (p *plane) importLargeZone() {
	p.t.Helper()
	p.publish("one")
	var file strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&file, "t%d 300 TXT", i)
		for range 150 {
			file.WriteString(" " + rand.Text()) // which does not compress
		}
		file.WriteString("\n")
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
		var want []client.RecordEdit
		for r, err := range client.All(t.Context(), list) {
			p.must(err)
			want = append(want, client.RecordEdit{Name: r.Name + ".", Type: r.Type, Content: r.Content, TTL: r.TTL, Proxied: r.Proxied})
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

func TestPageOfZoneContentsEndsAfterALargeZone(t *testing.T) {
	p := newPlane(t)
	p.importLargeZone()
	operator := p.client("operator")
	_, err := operator.CreateZone(t.Context(), client.NewZone{Name: "z.example"})
	p.must(err)

	var options client.PageOptions
	for _, want := range []string{"example.com", "z.example"} {
		page, err := operator.ZoneContents(t.Context(), "", options)
		p.must(err)
		if len(page.Items) != 1 || page.Items[0].Name != want {
			t.Fatalf("got a page of %d zones, want only %s", len(page.Items), want)
		}
		options.Cursor = page.Next
	}
	if options.Cursor != "" {
		t.Errorf("the last page has the cursor %q", options.Cursor)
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

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // the first only retires what sync.Pool holds
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestStalledExportsShareTheirMemoryBesideEdits(t *testing.T) {
	for _, target := range exportTargets {
		synctest.Test(t, func(t *testing.T) {
			smallBuffers := func(c *planeConfig) { c.host = memnet.New(32 << 10).Host("127.0.0.1") }
			p := newPlane(t, smallBuffers)
			p.importLargeZone()
			first := p.download("operator", target)
			before := liveHeap()

			const readers = 10
			var last io.Reader
			for i := range readers {
				edit := client.RecordEdit{Name: fmt.Sprint("added", i), Type: "A", Content: "192.0.2.1"}
				_, err := p.client("operator").AddRecord(t.Context(), "example.com", edit)
				p.must(err)
				last = p.download("operator", target)
			}
			each := (liveHeap() - before) / readers

			oldest, err := io.ReadAll(first)
			p.must(err)
			newest, err := io.ReadAll(last)
			p.must(err)
			if each > int64(len(oldest))/2 {
				t.Errorf("%s: each further reader of %d bytes holds %d", target, len(oldest), each)
			}
			for want, text := range map[int][]byte{0: oldest, readers: newest} {
				if got := strings.Count(string(text), "added"); got != want {
					t.Errorf("%s: an export has %d added records, want %d", target, got, want)
				}
			}
		})
	}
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
