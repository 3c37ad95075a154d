package controlplane_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestBootstrap(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		_, err := access.Bootstrap(t.Context(), w.store, w.clock.now(), "eve@example.com", "Eve")
		wantError(t, "the second time", err, model.ErrExists)
	})
	t.Run("malformed", func(t *testing.T) {
		w := newWorld(t)
		_, err := access.Bootstrap(t.Context(), w.store, w.clock.now(), "eve", "Eve")
		problems(t, "email", err)
		_, err = access.Bootstrap(t.Context(), w.store, w.clock.now(), "eve@example.com", "\x1b[2J")
		problems(t, "workspace", err)
	})
}

// breaking fails one method once, after everything before it took place.
type breaking struct {
	*store.DB
	broken bool
}

func (b *breaking) CreateToken(ctx context.Context, tok model.Token, a model.AuditEntry) error {
	if b.broken {
		b.broken = false
		return errLost
	}
	return b.DB.CreateToken(ctx, tok, a)
}

func TestBootstrapCanBeRepeated(t *testing.T) {
	url := "sqlite:" + t.TempDir() + "/guardyn.db"
	if err := store.Migrate(t.Context(), url); err != nil {
		t.Fatal(err)
	}
	st, err := store.Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	b := &breaking{DB: st, broken: true}
	_, err = access.Bootstrap(t.Context(), b, time.Now(), "You@Example.com", "Amthal Group")
	wantError(t, "the first time", err, errLost)
	got, err := access.Bootstrap(t.Context(), b, time.Now(), "you@example.com", "Amthal Group")
	if err != nil || got.User.Email != "you@example.com" || !got.User.Operator || got.Workspace.Plan != "standard" {
		t.Fatalf("the second time: %+v, %v", got, err)
	}
}

func TestAuthenticate(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		ctx := t.Context()
		tok, err := w.svc.Access().Tokens.CreateToken(ctx, w.operator, access.TokenRequest{Name: "short", ExpiresAt: w.clock.now().Add(time.Hour)})
		if err != nil {
			t.Fatal(err)
		}
		p, err := w.svc.Access().Auth.Authenticate(ctx, tok.Secret)
		if err != nil || p.Email != "you@example.com" || !p.Operator || p.Role != model.RoleAdmin || p.WorkspaceName != "Amthal Group" || p.TokenID != tok.ID {
			t.Errorf("principal: %+v, %v", p, err)
		}
		for _, bearer := range []string{"", "gdn_", tok.Secret[:46], tok.Secret + "x", "GDN_" + tok.Secret[4:], "gdn_" + strings.Repeat("A", 43), strings.Repeat("x", 1<<20)} {
			_, err := w.svc.Access().Auth.Authenticate(ctx, bearer)
			wantError(t, "bearer "+bearer[:min(len(bearer), 50)], err, model.ErrUnauthenticated)
		}
		w.clock.advance(time.Hour)
		_, err = w.svc.Access().Auth.Authenticate(ctx, tok.Secret)
		wantError(t, "expired", err, model.ErrUnauthenticated)

		// Revoked by another process: this one follows.
		other := w.service(t, w.open(t), nil)
		tok, err = w.svc.Access().Tokens.CreateToken(ctx, w.operator, access.TokenRequest{Name: "revoked"})
		if err != nil {
			t.Fatal(err)
		}
		run(t, other)
		if _, err := other.Access().Auth.Authenticate(ctx, tok.Secret); err != nil {
			t.Fatal(err)
		}
		if err := w.svc.Access().Tokens.RevokeToken(ctx, w.operator, tok.ID); err != nil {
			t.Fatal(err)
		}
		_, err = w.svc.Access().Auth.Authenticate(ctx, tok.Secret)
		wantError(t, "revoked here", err, model.ErrUnauthenticated)
		testwait.Until(t, "another process to reject the token", func() bool {
			_, err = other.Access().Auth.Authenticate(ctx, tok.Secret)
			return err != nil
		})
		wantError(t, "revoked elsewhere", err, model.ErrUnauthenticated)
	})
}

// deaf is a store that stops answering.
type deaf struct{ *store.DB }

func (deaf) TokenByHash(context.Context, [32]byte) (model.Token, model.Principal, error) {
	return model.Token{}, model.Principal{}, errLost
}

func TestAuthenticateWithoutAStore(t *testing.T) {
	w := newWorld(t)
	n, err := w.svc.Fleet().Nodes.CreateNode(t.Context(), w.operator, "fra1")
	if err != nil {
		t.Fatal(err)
	}
	svc := w.service(t, deaf{w.store}, nil)
	_, err = svc.Access().Auth.Authenticate(t.Context(), n.Secret)
	if wantError(t, "authenticate", err, errLost); errors.Is(err, model.ErrUnauthenticated) {
		t.Error("a store that does not answer looks like a bad token")
	}
}

func TestTokensOfAWorkspace(t *testing.T) {
	w := newWorld(t)
	ctx := t.Context()
	own := admin(w.editor)
	tok, err := w.svc.Access().Tokens.CreateToken(ctx, own, access.TokenRequest{Name: "mine"})
	if err != nil || tok.UserID != own.UserID || tok.Workspace != own.Workspace {
		t.Fatalf("own: %+v, %v", tok, err)
	}
	if _, err := w.svc.Access().Tokens.CreateToken(ctx, own, access.TokenRequest{Name: "mine", User: "Editor@example.com", Workspace: "Amthal Group"}); err != nil {
		t.Errorf("own, by name: %v", err)
	}
	for _, r := range []access.TokenRequest{
		{Name: "x", User: "stranger@example.net"},
		{Name: "x", User: "nobody@example.net"},
		{Name: "x", User: "viewer@example.com"},
		{Name: "x", Workspace: "Other"},
		{Name: "x", Workspace: w.stranger.Workspace},
		{Name: "x", Workspace: "None"},
	} {
		_, err := w.svc.Access().Tokens.CreateToken(ctx, own, r)
		wantError(t, "another's: "+r.User+r.Workspace, err, model.ErrNotFound)
	}
	_, err = w.svc.Access().Tokens.CreateToken(ctx, w.operator, access.TokenRequest{Name: "x", User: "stranger@example.net", Workspace: "Amthal Group"})
	problems(t, "no member", err)
	_, err = w.svc.Access().Tokens.CreateToken(ctx, own, access.TokenRequest{ExpiresAt: w.clock.now()})
	if ps := problems(t, "no name, past expiry", err); len(ps) != 2 {
		t.Errorf("problems: %+v", ps)
	}

	wantError(t, "revoke of a foreign token", w.svc.Access().Tokens.RevokeToken(ctx, w.stranger, tok.ID), model.ErrNotFound)
	l, err := w.svc.Access().Tokens.ListTokens(ctx, own, false, model.Page{Limit: 1})
	if err != nil || len(l.Items) != 1 || l.Next == "" {
		t.Errorf("tokens: %+v, %v", l, err)
	}
	foreign, err := w.svc.Access().Tokens.ListTokens(ctx, w.stranger, false, model.Page{})
	if err != nil || len(foreign.Items) != 1 {
		t.Errorf("the stranger's tokens: %+v, %v", foreign, err)
	}
	if err := w.svc.Access().Tokens.RevokeToken(ctx, own, tok.ID); err != nil {
		t.Error(err)
	}
}

func TestRoleChangesAtOnce(t *testing.T) {
	w := newWorld(t)
	ctx := t.Context()
	tok, err := w.svc.Access().Tokens.CreateToken(ctx, w.operator, access.TokenRequest{Name: "x", User: "viewer@example.com"})
	if err != nil {
		t.Fatal(err)
	}
	for _, role := range []model.Role{model.RoleAdmin, model.RoleViewer, ""} {
		if _, err := w.svc.Access().Users.SetMembership(ctx, w.operator, "viewer@example.com", "Amthal Group", role); err != nil {
			t.Fatal(err)
		}
		p, err := w.svc.Access().Auth.Authenticate(ctx, tok.Secret)
		if err == nil && p.Role != role || err != nil && role != "" {
			t.Errorf("role %q: %+v, %v", role, p, err)
		}
	}
	_, err = w.svc.Access().Users.SetMembership(ctx, w.operator, "viewer@example.com", "Amthal Group", "owner")
	problems(t, "unknown role", err)
}

func TestWorkspacesUsersPlans(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		ctx := t.Context()
		_, err := w.svc.Access().Workspaces.CreateWorkspace(ctx, w.operator, "Other", "standard")
		wantError(t, "a name twice", err, model.ErrExists)
		_, err = w.svc.Access().Workspaces.CreateWorkspace(ctx, w.operator, "\x1b[2J", "gold")
		if ps := problems(t, "workspace", err); len(ps) != 2 {
			t.Errorf("problems: %+v", ps)
		}
		if _, err := w.svc.Access().Workspaces.PutPlan(ctx, w.operator, zone.Plan{Name: "gold", Ceilings: zone.Ceilings{Records: 5}}); err != nil {
			t.Fatal(err)
		}
		_, err = w.svc.Access().Workspaces.PutPlan(ctx, w.operator, zone.Plan{Name: "No", Ceilings: zone.Ceilings{Records: -1}})
		if ps := problems(t, "plan", err); len(ps) != 2 {
			t.Errorf("problems: %+v", ps)
		}
		gold, name := "gold", "Another"
		ws, err := w.svc.Access().Workspaces.UpdateWorkspace(ctx, w.operator, "Other", access.WorkspacePatch{Name: &name, Plan: &gold})
		if err != nil || ws.Name != name || ws.Plan != gold || ws.ID != w.stranger.Workspace {
			t.Errorf("update: %+v, %v", ws, err)
		}
		none := "none"
		_, err = w.svc.Access().Workspaces.UpdateWorkspace(ctx, w.operator, ws.ID, access.WorkspacePatch{Plan: &none})
		problems(t, "unknown plan", err)
		_, err = w.svc.Access().Workspaces.UpdateWorkspace(ctx, w.operator, "Other", access.WorkspacePatch{Plan: &gold})
		wantError(t, "its old name", err, model.ErrNotFound)
		plans, err := w.svc.Access().Workspaces.ListPlans(ctx, w.operator)
		if err != nil || len(plans) != 2 || plans[0].Name != "gold" || plans[0].Ceilings.Records != 5 {
			t.Errorf("plans: %+v, %v", plans, err)
		}
		l, err := w.svc.Access().Workspaces.ListWorkspaces(ctx, w.operator, model.Page{})
		if err != nil || len(l.Items) != 2 {
			t.Errorf("workspaces: %+v, %v", l, err)
		}
		_, err = w.svc.Access().Users.CreateUser(ctx, w.operator, "STRANGER@example.net", false)
		wantError(t, "an address twice", err, model.ErrExists)
		for _, email := range []string{"", "x", "a b@example.com", "Eve <eve@example.com>", "eve@example.com\r\n", strings.Repeat("a", 250) + "@example.com"} {
			_, err = w.svc.Access().Users.CreateUser(ctx, w.operator, email, false)
			problems(t, "email "+email, err)
		}
		ms, err := w.svc.Access().Users.Memberships(ctx, w.operator, "stranger@example.net")
		if err != nil || len(ms) != 1 || ms[0].Role != model.RoleAdmin {
			t.Errorf("memberships: %+v, %v", ms, err)
		}
	})
}

func TestAuditOfAWorkspaceIsItsOwn(t *testing.T) {
	w := newWorld(t)
	ctx := t.Context()
	w.zone(t, w.editor, "example.com")
	got(w.svc.Edit().Zones.CreateZone(ctx, w.stranger, "example.net"))(t)
	l, err := w.svc.Access().Audit.SearchAudit(ctx, w.stranger, false, access.AuditFilter{}, model.Page{})
	if err != nil || len(l.Items) == 0 {
		t.Fatalf("audit: %+v, %v", l, err)
	}
	for _, a := range l.Items {
		if a.Workspace != w.stranger.Workspace {
			t.Errorf("a foreign entry: %+v", a)
		}
	}
	if a := l.Items[0]; a.Action != "zone.create" || a.Target != "example.net" || a.Actor != "stranger@example.net" || a.Outcome != "ok" || !a.At.Equal(w.clock.now()) {
		t.Errorf("newest: %+v", a)
	}
}
