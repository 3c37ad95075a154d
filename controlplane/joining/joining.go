// Package joining issues join tokens, registers the nodes that present one, and decides when the node
// listener is open.
package joining

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodejoin"
	"github.com/guardyn-edge/guardyn/seal"
)

// Token is a stored join token. The row outlives its use, so that a refusal can name its reason.
type Token struct {
	ID, CreatedBy string
	ExpiresAt     time.Time
	Uses, Used    int
	Revoked       bool
	// The control plane cannot decrypt these.
	EncryptedSettings, EncryptedIdentities string
}

// Refusal returns why t admits no node at the given time, or nil.
func (t Token) Refusal(now time.Time) *nodejoin.Refusal {
	switch {
	case t.Revoked:
		return refuseToken(nodejoin.CodeRevoked, "was revoked")
	case t.Used >= t.Uses:
		return refuseToken(nodejoin.CodeUsed, "was already used")
	case !now.Before(t.ExpiresAt):
		return refuseToken(nodejoin.CodeExpired, "expired at "+t.ExpiresAt.UTC().Format(time.RFC3339))
	}
	return nil
}

func refuseToken(code, state string) *nodejoin.Refusal {
	return &nodejoin.Refusal{Code: code, Detail: "the join token " + state + "; get a new one with gdn join-token create"}
}

// Store holds the join tokens. Each write increments Revisions.Directory, and erases the encrypted
// values of the tokens that are no longer usable.
type Store interface {
	Create(ctx context.Context, t Token, hash [32]byte, now time.Time, a model.AuditEntry) error
	// Find returns the token whose secret has this hash, or ErrNotFound.
	Find(ctx context.Context, hash [32]byte) (Token, error)
	// Usable returns the tokens that admit a node, by ID.
	Usable(ctx context.Context, now time.Time) ([]Token, error)
	// Revoke returns ErrNotFound if there is no such token.
	Revoke(ctx context.Context, id string, now time.Time, a model.AuditEntry) error
	// Redeem counts one use of a token and creates the node, or does neither. It returns the token's
	// Refusal at n.CreatedAt, or ErrExists if the name is taken.
	Redeem(ctx context.Context, id string, n model.Node, t model.Token, a model.AuditEntry) error
	Demand(ctx context.Context) (Demand, error)
}

// Config configures a Service.
type Config struct {
	Store    Store
	Listener Listener // may be nil; no token can then be created
	Signer   seal.PublicKey
	Settings map[string]string // see nodejoin.Response
	Auth     *access.Authenticator
	Unknown  *fleet.UnknownNodes
	Nodes    *fleet.Nodes
	State    *live.State
	Audit    *access.AuditLog
	Clock    *model.Clock
	Log      *slog.Logger
}

// Service manages join tokens. It is safe for concurrent use.
type Service struct {
	cfg Config
	// audited holds the refusals in the audit log, so that the holder of an old token cannot fill it.
	audited sync.Map

	mu        sync.Mutex // guards the listener and the fields below
	demand    *Demand    // nil if it must be read again
	directory uint64     // the revision at which demand was read
	announced bool       // the opening after a restore has been logged
	failing   bool       // a failure to open the listener has been logged
}

// New returns a Service. It opens nothing.
func New(cfg Config) *Service { return &Service{cfg: cfg} }
