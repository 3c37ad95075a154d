package joining

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
)

const (
	defaultLifetime = time.Hour
	maxLifetime     = 30 * 24 * time.Hour
	maxUses         = 10_000
)

// NewToken describes a token to create. A zero Lifetime or Uses selects the default.
type NewToken struct {
	Lifetime                               time.Duration
	Uses                                   int
	EncryptedSettings, EncryptedIdentities string
}

// Created is a new token, with what a node needs to present it.
type Created struct {
	Token
	Secret    string
	Signer    seal.PublicKey
	Addresses []string
}

// Create opens the node listener and stores a token. The caller must be an operator.
func (s *Service) Create(ctx context.Context, p model.Principal, n NewToken) (Created, error) {
	if err := model.RequireOperator(p); err != nil {
		return Created{}, err
	}
	switch {
	case n.Lifetime < 0 || n.Lifetime > maxLifetime:
		return Created{}, malformed("malformed", "the lifetime must be positive and at most %.0fh, got %s", maxLifetime.Hours(), n.Lifetime)
	case n.Uses < 0 || n.Uses > maxUses:
		return Created{}, malformed("malformed", "uses must be between 1 and %d, got %d", maxUses, n.Uses)
	case s.cfg.Listener == nil:
		return Created{}, malformed("listener_unavailable", "the node listener is off; set GUARDYN_NODE_LISTEN on the control plane, or use gdn node add")
	}
	now := s.cfg.Clock.DatabaseNow()
	t := Token{
		ID: model.NewID(), CreatedBy: model.Actor(p), ExpiresAt: now.Add(cmp.Or(n.Lifetime, defaultLifetime)), Uses: cmp.Or(n.Uses, 1),
		EncryptedSettings: n.EncryptedSettings, EncryptedIdentities: n.EncryptedIdentities,
	}
	entry := s.cfg.Audit.Entry(p, "", "join_token.create", t.ID)
	entry.Detail = model.AuditDetail(map[string]any{"uses": t.Uses, "expires_at": t.ExpiresAt.UTC().Format(time.RFC3339)})

	s.mu.Lock()
	defer s.mu.Unlock()
	s.demand = nil // Follow closes the listener again if the write fails
	if err := s.cfg.Listener.Open(); err != nil {
		return Created{}, malformed("listener_unavailable", "%s", err)
	}
	secret := rand.Text()
	if err := s.cfg.Store.Create(ctx, t, access.HashSecret(secret), now, entry); err != nil {
		return Created{}, err
	}
	return Created{Token: t, Secret: secret, Signer: s.cfg.Signer, Addresses: s.cfg.Listener.Addresses()}, nil
}

func malformed(code, format string, args ...any) error {
	return model.Malformed("", "join token", code, format, args...)
}

// List returns the usable tokens by ID. The caller must be an operator.
func (s *Service) List(ctx context.Context, p model.Principal) ([]Token, error) {
	if err := model.RequireOperator(p); err != nil {
		return nil, err
	}
	return s.cfg.Store.Usable(ctx, s.cfg.Clock.DatabaseNow())
}

// Revoke makes a token unusable. The nodes that have joined remain. The caller must be an operator.
func (s *Service) Revoke(ctx context.Context, p model.Principal, id string) error {
	if err := model.RequireOperator(p); err != nil {
		return err
	}
	entry := s.cfg.Audit.Entry(p, "", "join_token.revoke", id)
	if err := s.cfg.Store.Revoke(ctx, id, s.cfg.Clock.DatabaseNow(), entry); err != nil {
		return fmt.Errorf("join token %q: %w", id, model.Unrepeated(err))
	}
	return nil
}
