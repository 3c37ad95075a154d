package access

import (
	"context"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// TokenRequest describes a token to create. User and Workspace default to the caller's. Only an
// operator may specify different ones; other callers get ErrNotFound.
type TokenRequest struct {
	Name      string
	User      string            // email
	Workspace string            // id or name
	ExpiresAt time.Time         // zero if the token never expires
	Scope     *model.TokenScope // nil for all the rights of the user
}

// NewToken is a newly created token and its secret, which cannot be retrieved later.
type NewToken struct {
	model.Token
	Secret string
}

// Tokens issues, lists and revokes the tokens of users.
type Tokens struct {
	store      Store
	index      Index
	clock      *model.Clock
	audit      *AuditLog
	auth       *Authenticator
	users      *Users
	workspaces *Workspaces
}

// ListTokens lists tokens, newest first. An admin can list the tokens of their workspace. An
// operator can set all to list every token.
func (s *Tokens) ListTokens(ctx context.Context, p model.Principal, all bool, page model.Page) (model.Listing[model.Token], error) {
	ws := p.Workspace
	if all {
		if err := model.RequireOperator(p); err != nil {
			return model.Listing[model.Token]{}, err
		}
		ws = ""
	} else if err := model.Require(p, model.RoleAdmin); err != nil {
		return model.Listing[model.Token]{}, err
	}
	page, err := model.CheckPage(page)
	if err != nil {
		return model.Listing[model.Token]{}, err
	}
	l, err := s.index.TokenPage(ctx, ws, page)
	if err != nil {
		return model.Listing[model.Token]{}, fmt.Errorf("listing tokens: %w", err)
	}
	return l, nil
}

// CreateToken creates a token. The caller must be an admin or an operator. The token's user must be
// a workspace member or an operator.
func (s *Tokens) CreateToken(ctx context.Context, p model.Principal, r TokenRequest) (NewToken, error) {
	if err := model.RequireOperator(p); err != nil {
		if err := model.Require(p, model.RoleAdmin); err != nil {
			return NewToken{}, err
		}
	}
	if err := s.checkToken(r); err != nil {
		return NewToken{}, err
	}
	user, email, err := s.tokenUser(ctx, p, r.User)
	if err != nil {
		return NewToken{}, err
	}
	ws, err := s.tokenWorkspace(ctx, p, r.Workspace)
	if err != nil {
		return NewToken{}, err
	}
	if !user.Operator {
		switch role, err := s.users.roleOf(ctx, user.ID, ws); {
		case err != nil:
			return NewToken{}, err
		case role == "":
			return NewToken{}, model.Malformed("", "user "+email, "not_a_member",
				"the user has no role in the workspace; assign one first")
		}
	}
	return s.issueToken(ctx, p, model.Token{UserID: user.ID, Workspace: ws}, email, r)
}

// issueToken completes and stores a token for the user and workspace in owner.
func (s *Tokens) issueToken(ctx context.Context, p model.Principal, owner model.Token, email string, r TokenRequest) (NewToken, error) {
	t := NewToken{Secret: NewSecret(), Token: owner}
	t.ID, t.Name, t.CreatedAt, t.ExpiresAt = model.NewID(), r.Name, s.clock.Now().UTC(), r.ExpiresAt
	if err := restrict(&t.Token, p, r.Scope); err != nil {
		return NewToken{}, err
	}
	if restricted(&t.Token) {
		t.Secret += restrictedSuffix
	}
	t.Hash = HashSecret(t.Secret)
	a := s.audit.Entry(p, t.Workspace, "token.create", t.ID)
	fields := map[string]any{"name": t.Name, "user": email, "parent": t.Parent, "delegated": t.Delegated}
	if scope, limits := model.SplitScope(t.Scope); scope != nil {
		fields["scope"] = scope
		if !limits.IsZero() {
			fields["records"] = limits
		}
	}
	a.Detail = model.AuditDetail(fields)
	if err := s.store.CreateToken(ctx, t.Token, a); err != nil {
		return NewToken{}, fmt.Errorf("token %q: %w", t.Name, err)
	}
	return t, nil
}

// checkToken validates the name and expiry in r.
func (s *Tokens) checkToken(r TokenRequest) error {
	var problems []model.Problem
	if msg := model.BadTitle(r.Name); msg != "" {
		problems = append(problems, model.Problem{Object: "token", Code: "name_invalid", Message: msg})
	}
	if !r.ExpiresAt.IsZero() && !r.ExpiresAt.After(s.clock.Now()) {
		problems = append(problems, model.Problem{Object: "token", Code: "expiry_invalid", Message: "the expiry is in the past"})
	}
	if problems != nil {
		return &model.ProblemsError{Problems: problems}
	}
	return nil
}

// tokenUser resolves the user for a new token.
func (s *Tokens) tokenUser(ctx context.Context, p model.Principal, email string) (model.User, string, error) {
	own := model.User{ID: p.UserID, Email: p.Email, Operator: p.Operator}
	if email == "" {
		return own, p.Email, nil
	}
	if !p.Operator {
		if addr, err := parseEmail(email); err == nil && addr == p.Email {
			return own, p.Email, nil
		}
		return model.User{}, "", fmt.Errorf("user %q: %w", email, model.ErrNotFound)
	}
	u, err := s.users.find(ctx, email)
	return u, u.Email, err
}

// tokenWorkspace resolves the workspace ID for a new token.
func (s *Tokens) tokenWorkspace(ctx context.Context, p model.Principal, ref string) (string, error) {
	if ref == "" || ref == p.Workspace || ref == p.WorkspaceName {
		if p.Workspace == "" {
			return "", model.Malformed("", "token", "workspace_missing", "name the workspace that the token is for")
		}
		return p.Workspace, nil
	}
	if !p.Operator {
		return "", fmt.Errorf("workspace %q: %w", ref, model.ErrNotFound)
	}
	w, err := s.workspaces.Find(ctx, ref)
	return w.ID, err
}

// RevokeToken revokes a token. An admin can revoke tokens in their workspace, and an operator can
// revoke any. Other processes stop accepting the token within Config.Refresh.
func (s *Tokens) RevokeToken(ctx context.Context, p model.Principal, id string) error {
	ws, id, err := managedToken(p, id)
	if err != nil {
		return err
	}
	a := s.audit.Entry(p, p.Workspace, "token.revoke", id)
	if err := s.store.RevokeToken(ctx, ws, id, s.clock.Now().UTC(), a); err != nil {
		return fmt.Errorf("token %s: %w", id, model.Unrepeated(err))
	}
	s.auth.Revoke(id)
	return nil
}

// Token returns a token that the caller could revoke, even if it is already revoked.
func (s *Tokens) Token(ctx context.Context, p model.Principal, id string) (model.Token, error) {
	ws, id, err := managedToken(p, id)
	if err != nil {
		return model.Token{}, err
	}
	t, err := s.index.TokenByID(ctx, ws, id)
	if err != nil {
		return t, fmt.Errorf("token %s: %w", id, model.Unrepeated(err))
	}
	return t, nil
}

// managedToken normalises a token ID, and returns the workspace whose tokens p manages. That is
// empty for an operator.
func managedToken(p model.Principal, ref string) (ws, id string, err error) {
	if model.RequireOperator(p) != nil {
		if err := model.Require(p, model.RoleAdmin); err != nil {
			return "", "", err
		}
		ws = p.Workspace
	}
	parsed, err := zone.ParseID(ref)
	if err != nil {
		return "", "", fmt.Errorf("token %q: %w", ref, model.ErrNotFound)
	}
	return ws, string(parsed), nil
}
