package joining

import (
	"context"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodejoin"
)

// Join registers a member of the cohort for the holder of a token, whose address is from. If the token
// or the node is unacceptable, the error is a *nodejoin.Refusal.
func (s *Service) Join(ctx context.Context, from string, r nodejoin.Request) (nodejoin.Response, error) {
	t, err := s.cfg.Store.Find(ctx, access.HashSecret(r.Secret))
	if errors.Is(err, model.ErrNotFound) {
		return nodejoin.Response{}, refuseToken(nodejoin.CodeUnknown, "is unknown to this control plane")
	}
	if err != nil {
		return nodejoin.Response{}, err
	}
	caller := model.Principal{From: from}
	if refusal := t.Refusal(s.cfg.Clock.DatabaseNow()); refusal != nil {
		if _, repeated := s.audited.LoadOrStore(t.ID, true); !repeated {
			s.cfg.Audit.RecordRefusal(ctx, caller, "join_token.use", t.ID, model.ErrForbidden)
		}
		return nodejoin.Response{}, refusal
	}
	view, err := s.cfg.State.Current(ctx)
	if err != nil {
		return nodejoin.Response{}, err
	}
	settings := s.cfg.Nodes.Settings()
	out := nodejoin.Response{
		PublicKeys: settings.PublicKeys, AllowedOrigins: settings.AllowedOrigins,
		Published: view.Generation > 0, EncryptedSettings: t.EncryptedSettings,
	}
	if r.DryRun {
		return out, nil
	}
	redeem := func(ctx context.Context, n model.Node, nodeToken model.Token, entry model.AuditEntry) error {
		entry.Actor = "join token " + t.ID
		return s.cfg.Store.Redeem(ctx, t.ID, n, nodeToken, entry)
	}
	node, err := s.cfg.Nodes.Register(ctx, caller, r.Name, true, redeem)
	if err != nil {
		return nodejoin.Response{}, refuseNode(r.Name, err)
	}
	out.NodeToken, out.EncryptedIdentities = node.Secret, t.EncryptedIdentities
	return out, nil
}

// refuseNode converts the errors of a registration that the caller can act on.
func refuseNode(name string, err error) error {
	if errors.Is(err, model.ErrExists) {
		detail := fmt.Sprintf("a node named %q exists; pass another --name, or remove that node with gdn node rm", name)
		return &nodejoin.Refusal{Code: nodejoin.CodeNameTaken, Detail: detail}
	}
	if invalid, ok := errors.AsType[*model.ProblemsError](err); ok {
		return &nodejoin.Refusal{Code: nodejoin.CodeNodeRefused, Detail: invalid.Problems[0].Message}
	}
	return err
}
