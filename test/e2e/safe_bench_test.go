package e2e_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// BenchmarkSafeApply times gdn apply --safe on a standalone server with default settings, from the
// start of the command until it returns. The server gets ten requests and ten queries a second.
func BenchmarkSafeApply(b *testing.B) {
	for _, c := range []struct {
		name string
		edit func(m *machine, n int)
	}{
		{"DNS", func(m *machine, n int) {
			m.gdn("record", "set", "example.com", "db", "A", fmt.Sprint("192.0.2.", 1+n%200))
		}},
		{"Rule", func(m *machine, n int) {
			m.gdn("rules", "set", "example.com", "custom",
				m.file("rules.yaml", fmt.Sprintf(`rules: [{expression: 'http.path == "/private" && ip.src != ip("192.0.2.%d")', action: block}]`, 1+n%200)))
		}},
		{"Origin", func(m *machine, _ int) {
			m.gdn("site", "add", siteHost, "--origin", startOrigin(m.t), "--no-tls", "--replace")
		}},
	} {
		b.Run(c.name, func(b *testing.B) {
			m := newMachine(b, gdn)
			m.standalone(nil, "--dns", m.dns, "--addresses", "127.0.0.1", "--allow-origins", "127.0.0.1")
			m.gdn("site", "add", siteHost, "--origin", startOrigin(b), "--no-tls")
			m.gdn("record", "add", "example.com", "db", "A", "192.0.2.250")
			m.gdn("apply", "--wait")
			failed := m.lightTraffic(100)
			var took []float64
			for b.Loop() {
				c.edit(m, len(took))
				began := time.Now()
				m.gdn("apply", "--safe")
				took = append(took, time.Since(began).Seconds())
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(took), "median-s")
			b.ReportMetric(slices.Max(took), "max-s")
			b.ReportMetric(float64(failed.Load()), "failed-visits")
		})
	}
}

// lightTraffic visits the site from twenty loopback addresses until the test ends, and returns after
// the first visits. Its result counts the failures.
func (m *machine) lightTraffic(first int) *atomic.Int64 {
	ctx, failed, warm := m.t.Context(), new(atomic.Int64), make(chan struct{})
	var wg sync.WaitGroup
	m.t.Cleanup(wg.Wait)
	wg.Go(func() {
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for i := 0; ctx.Err() == nil; i++ {
			if <-tick.C; i == first {
				close(warm)
			}
			if m.visitFrom(net.IPv4(127, 0, byte(1+i%20), 1), fmt.Sprint("/page/", i%7)) != nil {
				failed.Add(1)
			}
		}
	})
	<-warm
	return failed
}

func (m *machine) visitFrom(ip net.IP, path string) error {
	if _, err := dns.Exchange(new(dns.Msg).SetQuestion("db.example.com.", dns.TypeA), m.dns); err != nil {
		return err
	}
	req, err := http.NewRequest(http.MethodGet, "http://"+m.http+path, nil)
	if err != nil {
		return err
	}
	req.Host = siteHost
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: ip}}
	resp, err := (&http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err = io.Copy(io.Discard, resp.Body); err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s: %s", path, resp.Status)
	}
	return err
}
