package probe

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/health"
	"github.com/guardyn-edge/guardyn/edge/safeguard/runner"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/zone"
)

// originClient probes origins with the same address restrictions as the proxy.
type originClient struct {
	health  *health.Client
	timeout time.Duration // for a whole pool
}

func newOriginClient(allowed []netip.Prefix, roots *x509.CertPool) *originClient {
	return &originClient{health.NewClient(health.ClientConfig{AllowedOrigins: allowed, Roots: roots, UserAgent: runner.UserAgent}), timeout}
}

// originsAtOnce limits concurrent probes per pool. Larger pools are probed in batches that share
// one timeout.
const originsAtOnce = 8

// check returns nil as soon as any origin in the pool passes its probe.
func (c *originClient) check(ctx context.Context, r poolRef) error {
	var failed []string
	turns := (len(r.pool.Origins) + originsAtOnce - 1) / originsAtOnce
	for some := range slices.Chunk(r.pool.Origins, originsAtOnce) {
		turn, cancel := context.WithTimeout(ctx, c.timeout/time.Duration(turns))
		errs := make(chan error, len(some))
		for i := range some {
			go func() {
				err := c.ask(turn, &r, &some[i])
				if err != nil {
					err = fmt.Errorf("%s: %w", r.originName(&some[i]), err)
				}
				errs <- err
			}()
		}
		works := false
		for range some {
			if err := <-errs; err == nil {
				works = true
				cancel() // stop the other probes
			} else {
				failed = append(failed, err.Error())
			}
		}
		cancel()
		if works {
			return nil
		}
	}
	if len(failed) == 0 {
		return nil // an empty pool has nothing to probe
	}
	return fmt.Errorf("%s has no healthy origin: %s", r, strings.Join(failed, ", "))
}

// ask runs the pool's health check against o, or only connects if it has none.
func (c *originClient) ask(ctx context.Context, r *poolRef, o *zone.Origin) error {
	t := health.Target{Scheme: o.Scheme, Address: o.Address, Host: o.HostHeader, SNI: o.SNI, Transport: r.transport}
	if t.Host == "" {
		t.Host, t.SNI = o.Address, cmp.Or(o.SNI, r.serverName)
		if _, isSocket := filename.Socket(o.Address); isSocket {
			t.Host = cmp.Or(r.serverName, "localhost")
		}
	}
	return c.health.Check(origingrant.ForZone(ctx, r.zone), r.pool.Health, t)
}
