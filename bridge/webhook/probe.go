package webhook

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"

	"github.com/guardyn-edge/guardyn/bridge/clientconn"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// Probe connects to a webhook's address, including TLS, and sends no request. It has nothing to try for
// a listener, or for a webhook behind a proxy.
func Probe(ctx context.Context, cfg session.Config) error {
	if cfg.Session.Listen != "" {
		return nil
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, cfg.Session.URL, nil)
	if err != nil {
		return err
	}
	if proxy, err := http.ProxyFromEnvironment(request); proxy != nil || err != nil {
		return err
	}
	u, dial := request.URL, clientconn.Dialer(clientconn.ProbeTimeout).DialContext
	if u.Scheme == "https" {
		config, err := cfg.Secrets.TLS(cfg.Session)
		if err != nil {
			return err
		}
		dial = (&tls.Dialer{NetDialer: clientconn.Dialer(clientconn.ProbeTimeout), Config: config}).DialContext
	}
	conn, err := dial(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), u.Scheme)))
	if err == nil {
		_ = conn.Close() // the address works either way
	}
	return err
}
