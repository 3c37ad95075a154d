//go:build integration

package web

import (
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

func TestIntegrationRecordContentServes(t *testing.T) {
	// A record has no port, so its origin must listen on port 80, which needs privileges.
	l, err := net.Listen("tcp", "127.0.7.80:80")
	if err != nil {
		t.Fatalf("this test needs to listen on port 80: %v", err)
	}
	o := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.Host) })}
	go o.Serve(l)
	t.Cleanup(func() { o.Close() })
	resolver := nameserver(t, func(name string) string {
		return map[string]string{"target.example.net.": "127.0.7.80"}[name]
	})
	n := startNode(t, func(c *Config) { c.Resolver = resolver })
	n.publish(&zone.Zone{Name: zone.MustName("example.com"), Records: []zone.Record{
		record("one.example.com", "127.0.7.80"),
		record("two.example.com", "127.0.7.79"), record("two.example.com", "127.0.7.80"),
		{Name: zone.MustName("alias.example.com"), Type: 5, Content: "target.example.net", Proxied: true},
		{Name: zone.MustName("lost.example.com"), Type: 5, Content: "nowhere.example.net", Proxied: true},
		record("*.w.example.com", "127.0.7.80"),
	}})
	for _, tc := range []struct {
		host   string
		status int
	}{
		{"one.example.com", 200},
		{"two.example.com", 200},
		{"two.example.com", 200},
		{"alias.example.com", 200},
		{"a.w.example.com", 200},
		{"lost.example.com", 502},
	} {
		if got := n.ask("GET", tc.host, "/"); got.status != tc.status || tc.status == 200 && got.body != tc.host {
			t.Errorf("%s: got %+v, want %d", tc.host, got, tc.status)
		}
	}
}
