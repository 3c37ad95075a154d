package control

import (
	"context"

	"github.com/guardyn-edge/guardyn/internal/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/protocol/managed"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// Certificates reports on managed certificates and delivers them to nodes.
type Certificates struct{ s *Service }

// Certificates returns the Certificates of s.
func (s *Service) Certificates() *Certificates { return &Certificates{s} }

// Traffic adds up the nodes' traffic reports.
type Traffic struct{ s *Service }

// Traffic returns the Traffic of s.
func (s *Service) Traffic() *Traffic { return &Traffic{s} }

// SortByUrgency calls [fleet.SortByUrgency].
func SortByUrgency(all []Certificate) {
	fleet.SortByUrgency(all)
}

// Declared calls [fleet.Certificates.Declared].
func (x *Certificates) Declared(ctx context.Context) ([]certstate.Declaration, error) {
	return x.s.plane().Fleet().Certificates.Declared(ctx)
}

// ForMetrics calls [fleet.Certificates.ForMetrics].
func (x *Certificates) ForMetrics(ctx context.Context) ([]Certificate, error) {
	return x.s.plane().Fleet().Certificates.ForMetrics(ctx)
}

// List calls [fleet.Certificates.List].
func (x *Certificates) List(ctx context.Context, p Principal, all bool) ([]Certificate, error) {
	return x.s.plane().Fleet().Certificates.List(ctx, p, all)
}

// Nodes calls [fleet.Certificates.Nodes].
func (x *Certificates) Nodes(ctx context.Context) ([]certstate.Node, error) {
	return x.s.plane().Fleet().Certificates.Nodes(ctx)
}

// OfZone calls [fleet.Certificates.OfZone].
func (x *Certificates) OfZone(ctx context.Context, p Principal, ref string) ([]Certificate, error) {
	return x.s.plane().Fleet().Certificates.OfZone(ctx, p, ref)
}

// Poll calls [fleet.Certificates.Poll].
func (x *Certificates) Poll(ctx context.Context, p Principal, q managed.Poll) ([]byte, error) {
	return x.s.plane().Fleet().Certificates.Poll(ctx, p, q)
}

// Renew calls [fleet.Certificates.Renew].
func (x *Certificates) Renew(ctx context.Context, p Principal, ref, host string) (Certificate, error) {
	return x.s.plane().Fleet().Certificates.Renew(ctx, p, ref, host)
}

// Ack calls [fleet.Delivery.Ack].
func (s *Service) Ack(ctx context.Context, p Principal, a nodeproto.Ack) error {
	return s.plane().Fleet().Delivery.Ack(ctx, p, a)
}

// CandidateDelta calls [fleet.Delivery.CandidateDelta].
func (s *Service) CandidateDelta(candidate seal.Sealed, have seal.DictionaryID) *seal.Coding {
	return s.plane().Fleet().Delivery.CandidateDelta(candidate, have)
}

// CandidateFor calls [fleet.Delivery.CandidateFor].
func (s *Service) CandidateFor(ctx context.Context, p Principal, digest string) (nodeproto.Candidate, error) {
	return s.plane().Fleet().Delivery.CandidateFor(ctx, p, digest)
}

// Poll calls [fleet.Delivery.Poll].
func (s *Service) Poll(ctx context.Context, p Principal, q nodeproto.Poll) (PollAnswer, error) {
	return s.plane().Fleet().Delivery.Poll(ctx, p, q)
}

// CreateMember calls [fleet.Nodes.CreateMember].
func (s *Service) CreateMember(ctx context.Context, p Principal, name string) (NewNode, error) {
	return s.plane().Fleet().Nodes.CreateMember(ctx, p, name)
}

// CreateNode calls [fleet.Nodes.CreateNode].
func (s *Service) CreateNode(ctx context.Context, p Principal, name string) (NewNode, error) {
	return s.plane().Fleet().Nodes.CreateNode(ctx, p, name)
}

// DeleteNode calls [fleet.Nodes.DeleteNode].
func (s *Service) DeleteNode(ctx context.Context, p Principal, ref string) error {
	return s.plane().Fleet().Nodes.DeleteNode(ctx, p, ref)
}

// DrainNode calls [fleet.Nodes.DrainNode].
func (s *Service) DrainNode(ctx context.Context, p Principal, ref string) (Node, error) {
	return s.plane().Fleet().Nodes.DrainNode(ctx, p, ref)
}

// FleetRecipients calls [fleet.Nodes.FleetRecipients].
func (s *Service) FleetRecipients(ctx context.Context, p Principal) ([]string, bool, error) {
	return s.plane().Fleet().Nodes.FleetRecipients(ctx, p)
}

// KeysCheck calls [fleet.Nodes.KeysCheck].
func (s *Service) KeysCheck(ctx context.Context, p Principal) (KeysReport, error) {
	return s.plane().Fleet().Nodes.KeysCheck(ctx, p)
}

// LabelNode calls [fleet.Nodes.LabelNode].
func (s *Service) LabelNode(ctx context.Context, p Principal, ref string, changes map[string]string) (Node, error) {
	return s.plane().Fleet().Nodes.LabelNode(ctx, p, ref, changes)
}

// ListNodes calls [fleet.Nodes.ListNodes].
func (s *Service) ListNodes(ctx context.Context, p Principal) ([]NodeStatus, error) {
	return s.plane().Fleet().Nodes.ListNodes(ctx, p)
}

// NodeSelf calls [fleet.Nodes.NodeSelf].
func (s *Service) NodeSelf(ctx context.Context, p Principal) (nodeproto.Self, error) {
	return s.plane().Fleet().Nodes.NodeSelf(ctx, p)
}

// UndrainNode calls [fleet.Nodes.UndrainNode].
func (s *Service) UndrainNode(ctx context.Context, p Principal, ref string) (Node, error) {
	return s.plane().Fleet().Nodes.UndrainNode(ctx, p, ref)
}

// NodeSettings calls [fleet.Nodes.NodeSettings].
func (x *Setup) NodeSettings(p Principal) (NodeSettings, error) {
	return x.s.plane().Fleet().Nodes.NodeSettings(p)
}

// PoolStatus calls [fleet.Pools.PoolStatus].
func (s *Service) PoolStatus(ctx context.Context, p Principal, ref, name string) (PoolStatus, error) {
	return s.plane().Fleet().Pools.PoolStatus(ctx, p, ref, name)
}

// PoolStatuses calls [fleet.Pools.PoolStatuses].
func (s *Service) PoolStatuses(ctx context.Context, p Principal, ref string) ([]PoolStatus, error) {
	return s.plane().Fleet().Pools.PoolStatuses(ctx, p, ref)
}

// Contact calls [fleet.Presence.Contact].
func (x *Evidence) Contact(p Principal) {
	x.s.plane().Fleet().Presence.Contact(p)
}

// Purges calls [fleet.PurgeLog.Statement].
func (s *Service) Purges(ctx context.Context, p Principal, after *seal.PurgeMark) (string, error) {
	return s.plane().Fleet().PurgeLog.Statement(ctx, p, after)
}

// ListPurges calls [fleet.Purges.ListPurges]. The page key is the ID.
func (s *Service) ListPurges(ctx context.Context, p Principal, ref string, page Page) (Listing[PurgeStatus], error) {
	l, err := s.plane().Fleet().Purges.ListPurges(ctx, p, ref, page)
	if l.Next != "" {
		l.Next = l.Items[len(l.Items)-1].ID
	}
	return l, err
}

// Purge calls [fleet.Purges.Purge].
func (s *Service) Purge(ctx context.Context, p Principal, ref string, purge zone.Purge) (PurgeStatus, error) {
	return s.plane().Fleet().Purges.Purge(ctx, p, ref, purge)
}

// PurgeByID calls [fleet.Purges.PurgeByID].
func (s *Service) PurgeByID(ctx context.Context, p Principal, ref, id string) (PurgeStatus, error) {
	return s.plane().Fleet().Purges.PurgeByID(ctx, p, ref, id)
}

// Report calls [fleet.Traffic.Report].
func (x *Traffic) Report(p Principal, r TrafficReport) error {
	return x.s.plane().Fleet().Traffic.Report(p, r)
}

// Zone calls [fleet.Traffic.Zone].
func (x *Traffic) Zone(ctx context.Context, p Principal, ref string) (ZoneTraffic, error) {
	return x.s.plane().Fleet().Traffic.Zone(ctx, p, ref)
}
