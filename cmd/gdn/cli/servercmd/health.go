package servercmd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

const (
	defaultNodeAdmin       = "127.0.0.1:9090"
	defaultStandaloneAdmin = "127.0.0.1:7090"
	healthTimeout          = 4 * time.Second
	readyTimeout           = 750 * time.Millisecond
)

func (a *Commands) HealthCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "health [HOST:PORT]",
		Short: "Exit with 0 if the server on this machine responds",
		Long: `Request /healthz from the server on this machine, as the health check of a container does. It needs no
token. A server that asks for no traffic is healthy too, because a restart would not help it. The
command then prints the reason from /readyz.

Without an argument, the command uses the first of these that accepts a connection: ` + cmdutil.EnvAdminListen + `,
the default admin addresses of gdn standalone and gdn edge, and the API address of gdn serve.`,
		Args: cmdutil.Args(0, 1),
		RunE: func(cmd *cobra.Command, addresses []string) error {
			if admin := a.Getenv(cmdutil.EnvAdminListen); len(addresses) == 0 && admin != "" {
				addresses = []string{admin}
			} else if len(addresses) == 0 {
				addresses = []string{defaultStandaloneAdmin, defaultNodeAdmin, a.Setting("", cmdutil.EnvListen, controlhost.DefaultListen)}
			}
			if strings.Contains(addresses[0], "/") {
				return cmdutil.Usagef(cmd, "give HOST:PORT, not a URL")
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), healthTimeout)
			defer cancel()
			for _, address := range addresses {
				err := checkHealth(ctx, reachable(address), "/healthz", "healthy")
				if err == nil {
					a.noteUnready(ctx, reachable(address))
				}
				if e, ok := errors.AsType[*net.OpError](err); !ok || e.Op != "dial" {
					return a.Confirm(err, "healthy")
				}
			}
			return cmdutil.Hint(fmt.Errorf("no server listens on %s", strings.Join(addresses, " or ")), "pass the admin address of a node, or the API address of a control plane")
		},
	}
}

// noteUnready prints why a running server asks for no traffic, if it responds in time.
func (a *Commands) noteUnready(ctx context.Context, address string) {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	err := checkHealth(ctx, address, "/readyz", "ready")
	if err != nil && ctx.Err() == nil {
		a.Notef("note: %s\n", err.Error())
	}
}

// reachable returns the address at which this machine reaches a listen address.
func reachable(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if ip, _ := netip.ParseAddr(host); err == nil && (host == "" || ip.IsUnspecified()) {
		return net.JoinHostPort(localhost.Addr().String(), port)
	}
	return localhost.Default(listen)
}

// checkHealth tries HTTPS first, because a plain server rejects that without logging an error.
func checkHealth(ctx context.Context, address, path, state string) error {
	// The certificate names the public host, and the request carries nothing secret.
	c := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}
	get := func(scheme string) (*http.Response, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+address+path, nil)
		if err != nil {
			return nil, err
		}
		return c.Do(req)
	}
	resp, err := get("https")
	if errors.Is(err, http.ErrSchemeMismatch) {
		resp, err = get("http")
	}
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	reason, _ := io.ReadAll(io.LimitReader(resp.Body, 1024))
	return fmt.Errorf("the server on %s is not %s: %s", address, state, safetext.Terminal(strings.TrimSpace(string(reason))))
}
