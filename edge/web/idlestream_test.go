package web

import (
	"io"
	"net/http"
	"testing"
	"time"
)

func TestOnlyAStalledDownloadIsAnOriginError(t *testing.T) {
	for media, want := range map[string]uint64{"text/event-stream": 0, "application/zip": 1} {
		inMemory(t, func(t testing.TB) {
			o := startOrigin(t, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", media)
				_ = http.NewResponseController(w).Flush()
				<-r.Context().Done()
			})
			n := startNode(t, func(c *Config) { c.StreamIdleTimeout = 300 * time.Millisecond })
			n.publish(site(o.address()))
			c := n.dial()
			_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: www.example.com\r\n\r\n")
			if _, err := io.ReadAll(c); err != nil {
				t.Fatal(err)
			}
			n.end()
			if got := n.Metrics().OriginErrors; got != want {
				t.Errorf("%s: got %d origin errors, want %d", media, got, want)
			}
		})
	}
}
