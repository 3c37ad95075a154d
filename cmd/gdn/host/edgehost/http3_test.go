package edgehost

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

func TestHTTP3PortIsRetriedAndReported(t *testing.T) {
	for _, replacing := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var log testproc.Output
			var free atomic.Bool
			l, ended, stopped := newHTTP3Listener(), make(chan error), make(chan struct{})
			bind := func() (net.PacketConn, error) {
				if !free.Load() {
					return nil, syscall.EADDRINUSE
				}
				return nil, nil
			}
			go func() {
				l.run(context.Background(), slog.New(slog.NewTextHandler(&log, nil)), replacing, bind, func(net.PacketConn) error { return <-ended })
				close(stopped)
			}()
			warnings := 0
			after := func(d time.Duration, more int, serving bool) {
				t.Helper()
				time.Sleep(d)
				synctest.Wait()
				if warnings += more; strings.Count(log.String(), "level=WARN") != warnings || l.serving.Load() != serving {
					t.Fatalf("replacing %t: want %d warnings and serving %t, got %t and:\n%s", replacing, warnings, serving, l.serving.Load(), &log)
				}
			}
			after(time.Minute, 0, false) // no zone needs the port
			l.zones.Store(1)
			if replacing {
				after(5*time.Minute, 0, false)
			} else {
				after(5*time.Minute, 1, false)
			}
			after(http3Reminder, 1, false)
			free.Store(true)
			after(http3Retry, 0, true)
			ended <- errors.New("the socket failed")
			after(0, 1, false)
			after(http3Retry, 0, true)
			ended <- nil // the web server has drained, and must leave the port to its successor
			<-stopped
		})
	}
}

func TestNodeSettingsThatAllowHTTP3(t *testing.T) {
	balancer := []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}
	for name, tc := range map[string]struct {
		config EdgeConfig
		want   bool
	}{
		"default":             {EdgeConfig{HTTPSAddr: ":443"}, true},
		"no HTTPS":            {EdgeConfig{HTTP3Port: 443}, false},
		"off":                 {EdgeConfig{HTTPSAddr: ":443", HTTP3Port: -1}, false},
		"balancer":            {EdgeConfig{HTTPSAddr: ":443", ProxyProtocolFrom: balancer}, false},
		"balancer and a port": {EdgeConfig{HTTPSAddr: ":443", ProxyProtocolFrom: balancer, HTTP3Port: 443}, true},
	} {
		if got := tc.config.offersHTTP3(); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
