package dns

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// BenchmarkSigned is the packet path for a cached signature and for a new one.
func BenchmarkSigned(b *testing.B) {
	for _, name := range []string{"existing", "missing-"} {
		b.Run(name, func(b *testing.B) {
			h := host(b, zoneOf(b, 1, "example.com", "existing 60 A 192.0.2.1")).sign("example.com").unlimited()
			query, buf, from := must(queryOf(name+".example.com A DO").Pack()), make([]byte, 0, tcpSize), addrs("192.0.2.99")[0]
			h.r.now = time.Now()
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if name != "existing" {
					_ = fmt.Appendf(query[:headerLen+1], "%08x", i)
				}
				if h.r.respond(&h.config, from, overUDP, query, buf); h.r.message.truncated {
					b.Fatal("truncated")
				}
			}
		})
	}
}

// BenchmarkContents produces the transfer of 100,000 records. It reports the most memory that the
// transfer keeps in use, which it samples after a collection.
func BenchmarkContents(b *testing.B) {
	lines := make([]string, 100_000)
	for i := range lines {
		lines[i] = fmt.Sprintf("host%d 60 A 192.0.2.%d", i, i%250)
	}
	live := func() float64 {
		runtime.GC()
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return float64(sample[0].Value.Uint64())
	}
	z := zoneOf(b, 1, "example.com", lines...)
	z.Ceilings.Records = len(lines)
	h := host(b, z)
	for _, kind := range []string{"unsigned", "signed"} {
		if h.put("example.com", func(*zonedns.State) {}); kind == "signed" {
			h.sign("example.com")
		}
		b.Run(kind, func(b *testing.B) {
			records := must(h.config.contents(h.state("example.com")))
			live() // empties the pools
			before, peak, n := live(), 0.0, 0
			for b.Loop() {
				for range records {
					if n++; n%50_000 == 0 {
						b.StopTimer()
						peak = max(peak, live()-before)
						b.StartTimer()
					}
				}
			}
			b.ReportMetric(peak/1024, "peak-KiB")
			b.ReportMetric(float64(n/b.N), "records")
		})
	}
}
