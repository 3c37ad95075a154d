package edgehost

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// recipientTimeout limits the request for the fleet's recipient, which delays an install.
	recipientTimeout = 3 * time.Second
	// maxHostError limits, in bytes, the reported error of a TLS host. It can quote tenant input.
	maxHostError = 200
)

// checkIdentity returns an error if keys in view failed to decrypt because this node lacks the
// fleet's identity. An age file does not name its recipient, so only the control plane can tell
// this fault of the node from a tenant's key for another recipient. If the control plane is
// unreachable, the node serves the hosts that it could load.
func (e *Edge) checkIdentity(ctx context.Context, view *edge.View) error {
	failures := view.TLSFailures()
	i := slices.IndexFunc(failures, func(f edge.TLSFailure) bool { return errors.Is(f.Err, errOtherRecipient) })
	if i < 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, recipientTimeout)
	defer cancel()
	self, err := e.source.Self(ctx)
	if err != nil || self.SecretRecipient == "" || slices.Contains(e.cfg.SecretIdentities.recipients, self.SecretRecipient) {
		return nil
	}
	return fmt.Errorf("%s: the node has no age identity (private key) for the fleet's recipient %s; "+
		"add it to GUARDYN_SECRET_IDENTITIES",
		nodeproto.FailedHost{Host: failures[i].Host, Pool: failures[i].Pool}.Title(), self.SecretRecipient)
}

var _ node.Partial = compiled{}

// FailedHosts implements node.Partial.
func (c compiled) FailedHosts() (all, introduced []nodeproto.FailedHost) {
	failing := make(map[[2]string]zone.TLSHost)
	for _, f := range c.e.live.Load().TLSFailures() {
		failing[[2]string{f.Host, f.Pool}] = f.Config
	}
	for _, f := range c.view.TLSFailures() {
		h := failedHost(f)
		all = append(all, h)
		if failing[[2]string{f.Host, f.Pool}] != f.Config {
			introduced = append(introduced, h)
		}
	}
	return all, introduced
}

func failedHost(f edge.TLSFailure) nodeproto.FailedHost {
	message := strings.Map(dropEscaped, safetext.Clip(f.Err.Error(), maxHostError))
	return nodeproto.FailedHost{Zone: string(f.Zone.ID), Host: f.Host, Pool: f.Pool, Message: message}
}

// addCertificateProblems adds the uploaded certificates of v that cannot be loaded or have expired.
// managedExpiry watches the managed ones.
func addCertificateProblems(r *problem.Report, v *edge.View, firstExpiry time.Time) {
	for _, f := range v.TLSFailures() {
		id := string(f.Zone.ID)
		if share, ok := r.Zones[id]; ok && f.Pool != "" { // the pool's failed handshakes have this cause
			share.Problems = slices.DeleteFunc(share.Problems, func(p problem.Problem) bool {
				return p.Object.Pool == f.Pool && p.Code == problem.HandshakeFailed
			})
			r.Zones[id] = share
		}
		r.Add(id, problem.NotLoaded(failedHost(f)))
	}
	now := time.Now()
	if firstExpiry.IsZero() || now.Before(firstExpiry) {
		return
	}
	v.TLSHosts(func(name string, h *edge.TLSHost) bool {
		end := h.Leaf().NotAfter
		if !now.After(end) {
			return true
		}
		// Another certificate of the zone may cover the name.
		if z := v.ZoneFor(strings.TrimPrefix(name, "*.")); z != nil && z.TLS.Host(name) == h {
			if managed, _ := v.ManagedHost(z.Config.ID, name); !managed {
				r.Add(string(z.Config.ID), problem.Problem{
					Object: problem.Object{Kind: problem.Certificate, Name: name}, Code: problem.Expired, Since: end,
					Cause: "it expired at " + end.UTC().Format(time.RFC3339),
				})
			}
		}
		return true
	})
}

// dropEscaped drops the characters that JSON would escape, so that the size of a message is known.
func dropEscaped(r rune) rune {
	if r < ' ' || r == '"' || r == '\\' {
		return -1
	}
	return r
}
