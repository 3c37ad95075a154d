package access

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// AuditFilter selects audit entries. Zero fields match everything.
type AuditFilter struct {
	Zone         string    // a zone name, which need not exist any more
	Actor        string    // also matches the issuer of a token
	Since, Until time.Time // Since is inclusive, and Until is exclusive
}

// AuditLog builds audit entries and searches the stored ones.
type AuditLog struct {
	store Store
	index Index
	clock *model.Clock
	log   *slog.Logger
}

// SearchAudit lists the audit entries that match f, newest first. An admin can list the entries of
// their workspace. An operator can set all to list every entry.
func (s *AuditLog) SearchAudit(ctx context.Context, p model.Principal, all bool, f AuditFilter, page model.Page) (model.Listing[model.AuditEntry], error) {
	ws := p.Workspace
	if all {
		if err := model.RequireOperator(p); err != nil {
			return model.Listing[model.AuditEntry]{}, err
		}
		ws = ""
	} else if err := model.Require(p, model.RoleAdmin); err != nil {
		return model.Listing[model.AuditEntry]{}, err
	}
	page, err := model.CheckPage(page)
	if err != nil {
		return model.Listing[model.AuditEntry]{}, err
	}
	if f.Zone != "" {
		apex, err := model.ParseApex(f.Zone)
		if err != nil {
			return model.Listing[model.AuditEntry]{}, err
		}
		f.Zone = apex.String()
	}
	l, err := s.index.AuditPage(ctx, ws, f, page)
	if err != nil {
		return model.Listing[model.AuditEntry]{}, fmt.Errorf("reading the audit log: %w", err)
	}
	return l, nil
}

// Entry returns the audit entry for a successful action by p in workspace ws, which is empty for
// platform actions. The store writes it in the same transaction as the action.
func (s *AuditLog) Entry(p model.Principal, ws, action, target string) model.AuditEntry {
	a := model.AuditEntry{
		ID: model.NewID(), At: s.clock.Now().UTC(), Workspace: ws, Actor: model.Actor(p), From: p.From,
		Action: action, Target: target, Outcome: model.OutcomeOf(nil),
	}
	*model.EntryHolders(&a) = model.HoldersOf(p)
	*model.EntryCredential(&a) = model.CredentialOf(p)
	return a
}

func (s *AuditLog) membershipEntry(p model.Principal, ws, email string, before, after model.Role) model.AuditEntry {
	action := "membership.set"
	if after == "" {
		action = "membership.remove"
	}
	a := s.Entry(p, ws, action, email)
	a.Detail = model.AuditDetail(map[string]any{"before": string(before), "role": string(after)})
	return a
}

// auditTimeout is the timeout for writing the audit entry of a refused operation.
const auditTimeout = 5 * time.Second

// RecordRefusal records a refused operation in the audit log, even if ctx is cancelled.
func (s *AuditLog) RecordRefusal(ctx context.Context, p model.Principal, action, target string, why error) {
	a := s.Entry(p, "", action, target)
	a.Outcome = model.OutcomeOf(why)
	s.record(ctx, a)
}

func (s *AuditLog) record(ctx context.Context, a model.AuditEntry) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), auditTimeout)
	defer cancel()
	if err := s.store.Append(ctx, a); err != nil {
		s.log.LogAttrs(ctx, slog.LevelError, "audit entry lost: could not write it to the database", slog.String("action", a.Action),
			slog.String("outcome", a.Outcome), slog.Any("error", err))
	}
}

// ZoneDeleteEntry returns the audit entry for deleting a zone.
func (s *AuditLog) ZoneDeleteEntry(p model.Principal, z model.ZoneRow) model.AuditEntry {
	a := s.Entry(p, p.Workspace, model.ActionZoneDelete, z.Name.String())
	a.Detail = model.AuditDetail(map[string]any{model.DetailZoneID: string(z.ID)})
	return a
}
