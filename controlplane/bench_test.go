package controlplane_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/zone"
)

// BenchmarkApplyOneRecord edits one record and publishes it on a platform of so many zones of 10 records, on SQLite.
func BenchmarkApplyOneRecord(b *testing.B) {
	for _, zones := range []int{100, 1000, 10_000} {
		b.Run(fmt.Sprintf("zones=%d", zones), func(b *testing.B) {
			w := newWorld(b)
			w.fill(b, zones)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				w.record(b, w.editor, "z0.example", fmt.Sprintf("n%d", i), "TXT", `"x"`)
				if res := w.apply(b, publish.ApplyRequest{}); !res.Applied {
					b.Fatal(res)
				}
			}
		})
	}
}

// fill publishes zones of 10 records.
func (w *world) fill(b *testing.B, zones int) {
	ctx := context.Background()
	for i := range zones {
		z := w.zone(b, w.editor, fmt.Sprintf("z%d.example", i))
		var ch model.RecordChange
		for j := range 10 {
			r, err := zone.ParseRecord(z.Name, fmt.Sprintf("h%d", j), "A", fmt.Sprintf("192.0.2.%d", j+1), 0, false)
			if err != nil {
				b.Fatal(err)
			}
			ch.Insert = append(ch.Insert, model.RecordRow{ID: fmt.Sprintf("0198c5a0-0000-7000-8000-%06d%06d", i, j), Record: r})
		}
		if err := w.store.ChangeRecords(ctx, z.Workspace, z.ID, ch, 0, model.AuditEntry{ID: fmt.Sprintf("a%d", i), At: w.clock.now()}); err != nil {
			b.Fatal(err)
		}
	}
	w.apply(b, publish.ApplyRequest{AcceptDisruption: true})
}
