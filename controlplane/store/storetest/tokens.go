package storetest

import (
	"cmp"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// newToken returns a token that is not stored yet, for a user in a workspace.
func (f *fixture) newToken(u model.User, ws string) model.Token {
	t := model.Token{ID: id(), Name: "laptop", UserID: u.ID, Workspace: ws, CreatedAt: f.now()}
	rand.Read(t.Hash[:])
	return t
}

func (f *fixture) token(u model.User, ws string) model.Token {
	f.Helper()
	t := f.newToken(u, ws)
	f.ok(f.store.CreateToken(f.ctx, t, f.entry("token.create")))
	return t
}

var tokenClauses = []clause{
	{name: "TokenByHash returns a user's token and principal", run: func(f *fixture) {
		u := f.user(true)
		f.ok(f.store.SetMembership(f.ctx, model.Membership{UserID: u.ID, Workspace: f.ws, Role: model.RoleEditor}, f.entry("membership.set")))
		f.ok(f.store.SetMembership(f.ctx, model.Membership{UserID: u.ID, Workspace: f.other, Role: model.RoleAdmin}, f.entry("membership.set")))
		w, err := f.store.WorkspaceByID(f.ctx, f.ws)
		f.ok(err)
		want := f.newToken(u, f.ws)
		want.ExpiresAt = f.now().Add(-time.Hour) // the store does not check expiry
		f.ok(f.store.CreateToken(f.ctx, want, f.entry("token.create")))
		got, p, err := f.store.TokenByHash(f.ctx, want.Hash)
		f.ok(err)
		f.same("token", got, want)
		f.same("principal", p, model.Principal{
			TokenID: want.ID, UserID: u.ID, Email: u.Email, Operator: true, Workspace: f.ws, WorkspaceName: w.Name, Role: model.RoleEditor,
		})
	}},
	{name: "role changes are visible in the next lookup", run: func(f *fixture) {
		u := f.user(false)
		t := f.token(u, f.ws)
		for _, role := range []model.Role{model.RoleViewer, model.RoleAdmin, ""} {
			f.ok(f.store.SetMembership(f.ctx, model.Membership{UserID: u.ID, Workspace: f.ws, Role: role}, f.entry("membership.set")))
			_, p, err := f.store.TokenByHash(f.ctx, t.Hash)
			f.ok(err)
			f.same("role", p.Role, role)
		}
	}},
	{name: "an unknown hash and a revoked token are ErrNotFound", run: func(f *fixture) {
		t := f.token(f.user(false), f.ws)
		unknown := t.Hash
		unknown[31] ^= 1
		_, _, err := f.store.TokenByHash(f.ctx, unknown)
		f.fails(err, model.ErrNotFound)
		at := f.now()
		f.ok(f.store.RevokeToken(f.ctx, f.ws, t.ID, at, f.entry("token.revoke")))
		_, _, err = f.store.TokenByHash(f.ctx, t.Hash)
		f.fails(err, model.ErrNotFound)
		f.ok(f.store.RevokeToken(f.ctx, f.ws, t.ID, f.now(), f.entry("token.revoke")))
		tokens, err := f.store.ListTokens(f.ctx, f.ws, model.Page{Limit: 1})
		f.ok(err)
		t.RevokedAt = at // the time of the first revocation
		f.same("token", tokens[0], t)
	}},
	{name: "a token of another workspace cannot be revoked", run: func(f *fixture) {
		t := f.token(f.user(false), f.ws)
		f.fails(f.store.RevokeToken(f.ctx, f.other, t.ID, f.now(), f.entry("token.revoke")), model.ErrNotFound)
		f.fails(f.store.RevokeToken(f.ctx, f.ws, id(), f.now(), f.entry("token.revoke")), model.ErrNotFound)
		_, _, err := f.store.TokenByHash(f.ctx, t.Hash)
		f.ok(err)
		a := f.entry("token.revoke") // by an operator in another workspace
		a.Workspace = f.other
		f.ok(f.store.RevokeToken(f.ctx, "", t.ID, f.now(), a))
		if got := f.auditOf(f.ws)[0]; got.ID != a.ID {
			f.Errorf("the token's workspace has no audit entry for the revocation; its newest is %+v", got)
		}
		_, _, err = f.store.TokenByHash(f.ctx, t.Hash)
		f.fails(err, model.ErrNotFound)
	}},
	{name: "a duplicate id or hash returns ErrExists, an unknown owner ErrNotFound", run: func(f *fixture) {
		u := f.user(false)
		t := f.token(u, f.ws)
		sameHash, sameID := f.newToken(u, f.ws), f.newToken(u, f.ws)
		sameHash.Hash, sameID.ID = t.Hash, t.ID
		for want, tokens := range map[error][]model.Token{
			model.ErrExists:   {sameHash, sameID},
			model.ErrNotFound: {f.newToken(model.User{ID: id()}, f.ws), f.newToken(u, id())},
		} {
			for _, t := range tokens {
				f.fails(f.store.CreateToken(f.ctx, t, f.entry("token.create")), want)
			}
		}
		if err := f.store.CreateToken(f.ctx, f.newToken(model.User{}, f.ws), f.entry("token.create")); err == nil {
			f.Error("a token without an owner was created")
		}
	}},
	{name: "listing pages through one or all workspaces, newest first, with ties broken by id", alone: true, run: func(f *fixture) {
		u := f.user(false)
		var mine, all []model.Token
		at := f.now()
		for i := range 12 {
			t := f.newToken(u, []string{f.ws, f.ws, f.other}[i%3])
			t.CreatedAt = at.Add(time.Duration(i/5) * time.Second) // groups of five share a timestamp
			f.ok(f.store.CreateToken(f.ctx, t, f.entry("token.create")))
			all = append(all, t)
			if t.Workspace == f.ws {
				mine = append(mine, t)
			}
		}
		newest := func(a, b model.Token) int {
			return cmp.Or(b.CreatedAt.Compare(a.CreatedAt), strings.Compare(b.ID, a.ID))
		}
		slices.SortFunc(mine, newest)
		slices.SortFunc(all, newest)
		list := func(ws string) func(model.Page) (model.Listing[model.Token], error) {
			return func(p model.Page) (model.Listing[model.Token], error) { return f.index.TokenPage(f.ctx, ws, "", p) }
		}
		for _, limit := range []int{1, 3, 5, 1000} {
			f.same("mine", listed(f, limit, list(f.ws)), mine)
			f.same("all", listed(f, limit, list("")), all)
		}
		theirs := all[slices.IndexFunc(all, func(t model.Token) bool { return t.Workspace == f.other })]
		_, err := f.index.TokenPage(f.ctx, f.ws, "", model.Page{After: theirs.ID, Limit: 5})
		f.fails(err, model.ErrNotFound)
		refusesLimits(f, list(f.ws))
	}},
}
