package controlhost

import (
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/net/netutil"

	"github.com/guardyn-edge/guardyn/controlplane/api"
)

// maxSideConns limits the connections to a sideServer.
const maxSideConns = 64

// sideServer serves metrics or ACME challenges over plain HTTP, on their own address.
type sideServer struct {
	server  *http.Server
	running sync.WaitGroup
}

func (c *Control) startMetrics(reg *prometheus.Registry) (err error) {
	if c.cfg.MetricsListen != "" {
		mux := http.NewServeMux()
		mux.Handle("GET /metrics", promhttp.HandlerFor(reg, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}))
		c.metrics, err = c.startSideServer("metrics", c.cfg.MetricsListen, mux)
	}
	return err
}

func (c *Control) startSideServer(role, address string, handler http.Handler) (*sideServer, error) {
	listener, err := c.cfg.listen(role, address)
	if err != nil {
		return nil, fmt.Errorf("listen for %s: %w", role, err)
	}
	s := &sideServer{server: api.NewHTTPServer(handler, c.cfg.Logger)}
	s.running.Go(func() {
		if err := s.server.Serve(netutil.LimitListener(listener, maxSideConns)); !errors.Is(err, http.ErrServerClosed) {
			c.failWith(fmt.Errorf("serve %s on %s: %w", role, address, err))
		}
	})
	c.cfg.Logger.Info("serving "+role, "listen", listener.Addr().String())
	return s, nil
}

func (s *sideServer) close() {
	if s != nil {
		_ = s.server.Close() // clients repeat an interrupted request
		s.running.Wait()
	}
}
