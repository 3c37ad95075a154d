package fleet

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// Certificate is the status of a published managed host. client.Certificate documents its fields.
type Certificate struct {
	Zone        string
	ZoneID      string
	Host        string
	State       string
	Challenge   string
	Issuer      string
	Serial      string
	NotBefore   time.Time
	NotAfter    time.Time
	RenewAt     time.Time
	NextAttempt time.Time
	LastError   string
	ErrorCode   string
	Warning     string
	WaitingFor  string
}

// List returns the certificates of the caller's workspace, ordered by host (viewer). An operator
// can set all to list those of every workspace.
func (c *Certificates) List(ctx context.Context, p model.Principal, all bool) ([]Certificate, error) {
	workspace, err := p.Workspace, model.Require(p, model.RoleViewer)
	if all {
		workspace, err = "", model.RequireOperator(p)
	}
	if err != nil {
		return nil, err
	}
	return c.statuses(ctx, workspace, p.Operator, func(d certstate.Declaration) bool {
		return all || d.Workspace == workspace && model.ScopeCovers(p.Scope, d.ZoneName)
	})
}

// OfZone returns the certificates of one zone, ordered by host (viewer).
func (c *Certificates) OfZone(ctx context.Context, p model.Principal, ref string) ([]Certificate, error) {
	z, err := c.resolver.ZoneFor(ctx, p, model.RoleViewer, ref)
	if err != nil {
		return nil, err
	}
	return c.statuses(ctx, p.Workspace, p.Operator, func(d certstate.Declaration) bool { return d.Zone == z.ID })
}

// IssuedUntil returns when the certificates of a zone's published managed hosts expire, by host. Its
// callers must check permissions.
func (c *Certificates) IssuedUntil(ctx context.Context, workspace string, id zone.ID) (map[string]time.Time, error) {
	all, err := c.statuses(ctx, workspace, false, func(d certstate.Declaration) bool { return d.Zone == id })
	until := map[string]time.Time{}
	for _, cert := range all {
		until[cert.Host] = cert.NotAfter
	}
	return until, err
}

// ForMetrics returns all certificates. It reads nothing if ACME has never been used.
func (c *Certificates) ForMetrics(ctx context.Context) ([]Certificate, error) {
	if c.target.Directory == "" && c.feed.Sequence() == 0 {
		return nil, nil
	}
	return c.statuses(ctx, "", false, func(certstate.Declaration) bool { return true })
}

const (
	acmeDisabled = "ACME is not enabled; set GUARDYN_ACME_EMAIL on the control plane"
	inChildZone  = "not ordered, because the name belongs to a child zone; declare the host there"
)

func (c *Certificates) statuses(ctx context.Context, workspace string, nameNodes bool, selects func(certstate.Declaration) bool) (all []Certificate, err error) {
	err = c.each(ctx, workspace, selects, func(s *issuance, d certstate.Declaration) {
		st := s.status(d)
		if names := s.hosts[d.Key].Retry.Nodes; nameNodes && names != "" {
			st.LastError += " (" + names + ")"
			if s.awaitsNodes(d) && st.WaitingFor != "" {
				st.WaitingFor += " (" + names + ")"
			}
		}
		all = append(all, st)
	})
	return all, err
}

// each calls visit for each managed host for which selects returns true. If workspace is not empty,
// only its orders are read, so selects must accept only its hosts.
func (c *Certificates) each(ctx context.Context, workspace string, selects func(certstate.Declaration) bool, visit func(*issuance, certstate.Declaration)) error {
	declared, err := c.Declared(ctx)
	if err != nil || !slices.ContainsFunc(declared, selects) {
		return err
	}
	state, err := c.readIssuance(ctx, workspace)
	if err == nil && workspace != "" && slices.ContainsFunc(declared, func(d certstate.Declaration) bool { return selects(d) && state.queued(d) }) {
		state, err = c.readIssuance(ctx, "") // another workspace's host may have recorded a pause
	}
	if err != nil {
		return err
	}
	for _, d := range declared {
		if selects(d) {
			visit(state, d)
		}
	}
	return nil
}

// issuance is the stored state from which statuses are derived.
type issuance struct {
	target      certstate.Target
	now         time.Time
	hosts       map[certstate.Key]certstate.Host
	pausedUntil time.Time
	pausedBy    string // the code of the failure
	nodes       int
	dnsOff      bool
	identities  map[string]int // nodes by recipient
}

// readIssuance reads the hosts of a workspace, or all hosts if workspace is empty.
func (c *Certificates) readIssuance(ctx context.Context, workspace string) (*issuance, error) {
	stored, err := c.hosts.Hosts(ctx, workspace)
	if err != nil {
		return nil, err
	}
	nodes, err := c.Nodes(ctx)
	s := &issuance{target: c.target, now: c.clock.Now(), hosts: map[certstate.Key]certstate.Host{}, nodes: len(nodes), identities: map[string]int{}}
	s.dnsOff = certstate.DNSOff(nodes)
	for _, h := range stored {
		s.hosts[h.Key] = h
		if until := h.PausesAll(s.target, s.now); until.After(s.pausedUntil) {
			s.pausedUntil, s.pausedBy = until, h.Retry.Code
		}
	}
	for _, n := range nodes {
		for _, recipient := range n.Recipients {
			s.identities[recipient]++
		}
	}
	return s, err
}

// wantsOrder reports whether the issuer is to obtain a certificate for d.
func (s *issuance) wantsOrder(d certstate.Declaration) bool {
	h := s.hosts[d.Key]
	return s.target.Directory != "" && !d.Shadowed && (h.Requested || h.NeedsOrder(s.target, s.now))
}

// queued reports whether nothing in the host's own state delays its order.
func (s *issuance) queued(d certstate.Declaration) bool {
	h := s.hosts[d.Key]
	return s.wantsOrder(d) && h.Order.URL == "" && !s.now.Before(h.NextAttempt(s.target, d.Challenge, s.now))
}

func (s *issuance) status(d certstate.Declaration) Certificate {
	h := s.hosts[d.Key]
	st := Certificate{
		Zone: d.ZoneName.String(), ZoneID: string(d.Zone), Host: d.Name, State: h.State(s.target, s.now), Challenge: d.Challenge,
		Issuer: h.Issued.Issuer, Serial: hex.EncodeToString(h.Issued.Serial),
		NotBefore: h.Issued.NotBefore.UTC(), NotAfter: h.Issued.NotAfter.UTC(), RenewAt: h.Issued.RenewAt.UTC(),
		NextAttempt: h.NextAttempt(s.target, d.Challenge, s.now).UTC(), LastError: h.Retry.Error, ErrorCode: h.Retry.Code,
	}
	if s.wantsOrder(d) {
		if st.WaitingFor = s.waitingFor(d); s.pausedUntil.After(st.NextAttempt) {
			st.NextAttempt = s.pausedUntil.UTC()
		}
	}
	if st.Warning = s.hindrance(d); st.Warning == "" && h.Issued.Explanation != "" {
		st.Warning = "the CA explains the time of the renewal at " + h.Issued.Explanation
	}
	return st
}

// hindrance returns a local reason why a certificate is not ordered or not served, or "".
func (s *issuance) hindrance(d certstate.Declaration) string {
	issued := s.hosts[d.Key].Issued
	switch lacking := s.nodes - s.identities[issued.Recipient]; {
	case s.target.Directory == "" && certstate.PrivateSuffix(d.ZoneName) != "":
		return "ACME is not enabled, and public CAs do not serve private names; see docs/guide/tls.md for mkcert"
	case s.target.Directory == "":
		return acmeDisabled
	case d.Shadowed:
		return inChildZone
	case d.Challenge == zone.ChallengeDNS && s.dnsOff:
		return "not ordered, because " + certstate.NoDNS
	case len(issued.Serial) > 0 && lacking > 0:
		return fmt.Sprintf("%d of %d nodes cannot decrypt the private key; add the identity of %s to GUARDYN_SECRET_IDENTITIES",
			lacking, s.nodes, issued.Recipient)
	}
	return ""
}

// awaitsNodes reports whether the host's order is delayed by nodes that do not serve its challenge.
func (s *issuance) awaitsNodes(d certstate.Declaration) bool {
	h := s.hosts[d.Key]
	return h.Retry.Nodes != "" && h.Order.URL != "" && h.Order.Stage == 0 && s.pausedUntil.IsZero()
}

// waitingFor completes the phrase "waiting for" for a host that wants an order.
func (s *issuance) waitingFor(d certstate.Declaration) string {
	h := s.hosts[d.Key]
	budget, retryAfter := h.RestartAt(s.target, s.now)
	code := cmp.Or(s.pausedBy, h.Retry.Code)
	switch open := h.Order.URL != ""; {
	case code == certstate.CodeInvalidProfile, code == certstate.CodeBindingRequired:
		return "an operator to correct the GUARDYN_ACME_ variables"
	case !s.pausedUntil.IsZero():
		return "the CA to become available"
	case s.identities[s.target.Recipient] == 0:
		return "an active node that can decrypt the private key"
	case d.Challenge == zone.ChallengeDNS && s.dnsOff:
		return "a node that serves DNS"
	case !retryAfter.IsZero():
		return "the end of the CA's Retry-After"
	case open && h.Order.Since.IsZero():
		return "the CA to finish the order"
	case open && h.Retry.Code == certstate.CodeWaiting && (h.Order.Stage == 0 || h.Order.Stage == certstate.Signed):
		return strings.TrimPrefix(h.Retry.Error, "waiting for ")
	case open && h.Order.Stage == 0 && h.Retry.Code == "":
		return "the nodes to serve the challenge"
	case open:
		return "the CA to finish the order, which is replaced if it makes no progress by " + formatAttempt(h.OrderDeadline())
	case !budget.IsZero():
		return fmt.Sprintf("the name's limit of %d failed orders an hour to allow another", certstate.MaxRejections)
	case s.queued(d) || h.Requested:
		return "the issuer to start the order"
	case h.NeedsCheck() && h.Reach.Detail != "":
		return "the name to reach a node (" + h.Reach.Detail + ")"
	}
	return "the next attempt"
}

// SortByUrgency orders certificates by state, from expired to valid. The sort is stable.
func SortByUrgency(all []Certificate) {
	states := certstate.States()
	slices.SortStableFunc(all, func(a, b Certificate) int { return slices.Index(states, a.State) - slices.Index(states, b.State) })
}
