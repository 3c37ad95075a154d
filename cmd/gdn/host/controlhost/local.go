package controlhost

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"

	"golang.org/x/net/netutil"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
	"github.com/guardyn-edge/guardyn/controlplane/api"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
)

// ServeLocal returns a plain HTTP URL of the API on loopback, for clients on this machine. If the
// configured listener does not qualify, it adds one on a free port and reports that as temporary.
// Call it at most once, before Close.
func (c *Control) ServeLocal() (url string, temporary bool, err error) {
	if c.certificate == nil && c.listener.Addr().(*net.TCPAddr).IP.IsLoopback() {
		return "http://" + c.Addr(), false, nil
	}
	listener, err := c.cfg.listen("local-api", localhost.Default("127.0.0.1:0"))
	if err != nil {
		return "", false, fmt.Errorf("listen for local API clients: %w", err)
	}
	c.local = api.NewHTTPServer(c.server.Handler, c.cfg.Logger)
	c.localRunning.Go(func() {
		if err := c.local.Serve(netutil.LimitListener(listener, c.cfg.MaxConns)); !errors.Is(err, http.ErrServerClosed) {
			c.failWith(fmt.Errorf("serve local API clients: %w", err))
		}
	})
	return "http://" + listener.Addr().String(), true, nil
}

// CloseControlSockets closes the sockets that a stopped control plane has left in s.
func CloseControlSockets(s *restart.Sockets) { s.Remove("api", "local-api", "metrics") }

func (c *Control) closeLocal(ctx context.Context) {
	if c.local != nil && c.local.Shutdown(ctx) != nil {
		_ = c.local.Close()
	}
	c.localRunning.Wait()
}
