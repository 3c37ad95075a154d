package control

import (
	"context"
	"fmt"

	"github.com/google/uuid"
)

// ListAudit lists audit entries, newest first. An admin can list the entries of their workspace. An
// operator can set all to list every entry.
func (s *Service) ListAudit(ctx context.Context, p Principal, all bool, page Page) (Listing[AuditEntry], error) {
	ws := p.Workspace
	if all {
		if err := p.operates(); err != nil {
			return Listing[AuditEntry]{}, err
		}
		ws = ""
	} else if err := p.may(RoleAdmin); err != nil {
		return Listing[AuditEntry]{}, err
	}
	page, err := bounded(page)
	if err != nil {
		return Listing[AuditEntry]{}, err
	}
	rows, err := s.store.ListAudit(ctx, ws, page)
	if err != nil {
		return Listing[AuditEntry]{}, fmt.Errorf("reading the audit log: %w", err)
	}
	return listing(rows, page, func(a AuditEntry) string { return a.ID }), nil
}

// entry returns the audit entry for a successful action by p in workspace ws, which is empty for
// platform actions. The store writes it in the same transaction as the action.
func (s *Service) entry(p Principal, ws, action, target string) AuditEntry {
	return AuditEntry{
		ID: newID(), At: s.now().UTC(), Workspace: ws, Actor: p.actor(), From: p.From,
		Action: action, Target: target, Outcome: outcome(nil),
	}
}

// newID returns a UUIDv7, so IDs sort by creation time.
func newID() string { return uuid.Must(uuid.NewV7()).String() }
