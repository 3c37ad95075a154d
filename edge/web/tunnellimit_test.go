package web

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"weak"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func startTunnelNode(t *testing.T, configure func(*Config)) *memoryNode {
	n := startMemoryNode(t, 1024, configure)
	n.serveOrigin(nil, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/socket" {
			echoUpgrade(w, r)
		}
	})
	n.publish(site(memoryOrigin))
	return n
}

func (n *memoryNode) openTunnel(want int) net.Conn {
	n.t.Helper()
	c := n.send("GET /socket HTTP/1.1\r\nHost: www.example.com\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	if res, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil || res.StatusCode != want {
		n.t.Fatalf("got %v, %v, want %d", res, err, want)
	}
	return c
}

func TestUpgradeResponseHasTheRequestID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		n := startTunnelNode(t, func(c *Config) { c.AccessLog = slog.New(slog.NewJSONHandler(&log, nil)) })
		c := n.send("GET /socket HTTP/1.1\r\nHost: www.example.com\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		res, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil || res.StatusCode != http.StatusSwitchingProtocols {
			t.Fatalf("got %v, %v", res, err)
		}
		c.Close()
		synctest.Wait()
		if id, got := res.Header.Get(requestIDHeader), strings.Join(log.lines(), "\n"); id == "" || !strings.Contains(got, id) {
			t.Errorf("request ID %q, log %s", id, got)
		}
	})
}

func TestTunnelDoesNotKeepItsView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		n := startTunnelNode(t, func(c *Config) { c.AccessLog = slog.New(slog.NewJSONHandler(&log, nil)) })
		first := weak.Make(n.live.Load())
		c := n.openTunnel(http.StatusSwitchingProtocols)
		n.publish(site(memoryOrigin))
		synctest.Wait()
		runtime.GC()
		if first.Value() != nil {
			t.Error("the first view is still in memory")
		}
		c.Close()
		synctest.Wait()
		if got := strings.Join(log.lines(), "\n"); !strings.Contains(got, `"version":1`) {
			t.Errorf("want the version that opened the tunnel in %s", got)
		}
	})
}

func TestIdleTunnelsDoNotBlockRequests(t *testing.T) {
	count, limits := 50, func(c *Config) { c.MaxConnections, c.MaxRequests = 8, 4 }
	if os.Getenv("GUARDYN_TEST_SOAK") != "" {
		count, limits = 20_000, func(*Config) {}
	}
	n := startTunnelNode(t, limits)
	tunnels := make([]net.Conn, count)
	for i := range tunnels {
		tunnels[i] = n.openTunnel(101)
	}
	if got := n.get("/"); got.status != 200 {
		t.Errorf("a request beside %d tunnels got %d", count, got.status)
	}
	for _, c := range tunnels {
		io.WriteString(c, "ping")
		if got, err := io.ReadAll(io.LimitReader(c, 4)); string(got) != "ping" {
			t.Fatalf("got %q, %v", got, err)
		}
	}
}

func TestTunnelLimits(t *testing.T) {
	for name, threeTunnels := range map[string]func(*Config){
		"node":          func(c *Config) { c.MaxTunnels, c.MaxTunnelsPerZone = 3, 9 },
		"zone":          func(c *Config) { c.MaxTunnelsPerZone = 3 },
		"default share": func(c *Config) { c.MaxTunnels = 4 },
		"open files":    func(c *Config) { c.MaxOpenFiles = 12 },
	} {
		t.Run(name, func(t *testing.T) {
			n := startTunnelNode(t, threeTunnels)
			first := n.openTunnel(101)
			n.openTunnel(101)
			n.openTunnel(101)
			n.openTunnel(503)
			if got := n.get("/"); got.status != 200 {
				t.Errorf("a request at the tunnel limit got %d", got.status)
			}
			first.Close()
			testwait.Until(t, "a free tunnel slot", func() bool { return n.Metrics().Tunnels == 2 })
			n.openTunnel(101)
			if got := n.live.Load().Host("example.com").Handling.Load(); got != 0 {
				t.Errorf("the zone counts %d requests", got)
			}
		})
	}
}
