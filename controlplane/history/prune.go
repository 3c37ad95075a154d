package history

import (
	"context"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// actionPrune is the audit log action for pruning the history.
const actionPrune = "history.prune"

// ErrAuditExport means that an AuditExport does not match the log. Nothing was pruned.
var ErrAuditExport = errors.New("the export does not match the audit entries that may be deleted; export them again")

// PruneRequest selects the versions to delete. A version is retained if either limit retains it.
type PruneRequest struct {
	Keep      int           // retain this many of the newest versions
	OlderThan time.Duration // retain younger versions
	Exported  AuditExport   // audit entries to delete; zero for none
	DryRun    bool
}

// AuditExport confirms that the caller has saved the oldest entries of the audit log.
type AuditExport struct {
	Through string // ID of the newest of them, which must predate PruneResult.AuditBefore
	Entries int64
}

// Pruning is a validated PruneRequest.
type Pruning struct {
	PruneRequest
	At, Before time.Time // Before is At minus OlderThan
	Audit      func(PruneResult) model.AuditEntry
}

// PruneResult describes what was deleted, or what a dry run would delete.
type PruneResult struct {
	Versions     []uint64 // newest first
	Bytes        int64
	AuditEntries int64
	// AuditBefore is the start of the retained history. Older audit entries may be deleted.
	AuditBefore time.Time
}

// Prune deletes the content of old versions. They remain listed in the history. The caller must be
// an operator.
func (s *History) Prune(ctx context.Context, p model.Principal, r PruneRequest) (PruneResult, error) {
	if err := model.RequireOperator(p); err != nil {
		return PruneResult{}, err
	}
	if r.Keep < 0 || r.OlderThan < 0 || r.Keep == 0 && r.OlderThan == 0 {
		return PruneResult{}, model.Malformed("", "", "retention_invalid", "set keep, older_than or both to a positive value")
	}
	now := s.clock.Now().UTC()
	return s.store.Prune(ctx, newPruning(s.audit, p, r, now))
}

func newPruning(audit *access.AuditLog, p model.Principal, r PruneRequest, now time.Time) Pruning {
	return Pruning{r, now, now.Add(-r.OlderThan), func(res PruneResult) model.AuditEntry {
		a := audit.Entry(p, "", actionPrune, "history")
		a.Detail = model.AuditDetail(map[string]any{
			"keep": r.Keep, "older_than": r.OlderThan.String(), "versions": len(res.Versions), "bytes": res.Bytes,
			"audit_entries": res.AuditEntries, "audit_through": r.Exported.Through,
		})
		return a
	}}
}
