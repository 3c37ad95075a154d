package joining

import (
	"context"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodejoin"
)

// Join returns the fleet's settings to a node at the address from. It first registers the node, unless
// that already has a valid token. If the request is unacceptable, the error is a *nodejoin.Refusal.
func (s *Service) Join(ctx context.Context, from string, r nodejoin.Request) (nodejoin.Response, error) {
	if r.NodeToken == "" {
		return s.register(ctx, from, r)
	}
	caller, err := s.cfg.Auth.Authenticate(ctx, r.NodeToken)
	switch {
	case err != nil && !errors.Is(err, model.ErrUnauthenticated):
		return nodejoin.Response{}, err
	case err == nil && caller.NodeID != "":
		out, err := s.describeFleet(ctx)
		out.Registered = caller.NodeName
		return out, err
	case r.Secret == "":
		return nodejoin.Response{}, &nodejoin.Refusal{
			Code:   nodejoin.CodeNodeUnknown,
			Detail: "the control plane does not know this node; run gdn join-token create there, and the command that it prints here",
		}
	}
	out, err := s.register(ctx, from, r)
	if err == nil && !r.DryRun {
		s.cfg.Unknown.Rejoined(ctx, r.NodeToken)
	}
	return out, err
}

func (s *Service) describeFleet(ctx context.Context) (nodejoin.Response, error) {
	view, err := s.cfg.State.Current(ctx)
	if err != nil {
		return nodejoin.Response{}, err
	}
	settings := s.cfg.Nodes.Settings()
	return nodejoin.Response{
		PublicKeys: settings.PublicKeys, AllowedOrigins: settings.AllowedOrigins, Published: view.Generation > 0, Settings: s.cfg.Settings,
	}, nil
}

// register adds a member to the cohort for the holder of a join token.
func (s *Service) register(ctx context.Context, from string, r nodejoin.Request) (nodejoin.Response, error) {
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
	out, err := s.describeFleet(ctx)
	if err != nil {
		return nodejoin.Response{}, err
	}
	out.EncryptedSettings = t.EncryptedSettings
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
