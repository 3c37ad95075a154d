package console_test

import (
	"errors"
	"regexp"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

func shownSecret(p *page) string { return regexp.MustCompile(`gdn_[\w-]{43,}`).FindString(p.body) }

func statusOf[T any](_ T, err error) int {
	if e, ok := errors.AsType[*client.Error](err); ok {
		return e.Status
	}
	check(err)
	return 200
}

func TestAddingAMemberAgainKeepsTheirRole(t *testing.T) {
	p := newPlane(t)
	v := p.signIn("admin")
	for _, path := range []string{"/members", "/members?email=viewer@example.com"} {
		v.get(path).submit("member", "email", "Editor@example.com").want(200, "already a member, with the role editor")
	}
	if m := must(p.client.Member(t.Context(), "editor@example.com")); m.Role != "editor" {
		t.Errorf("the role is now %s", m.Role)
	}
	v.get("/members").submit("member", "email", "new@example.com").want(200, "Send this link to new@example.com")
}

func TestReloadCreatesNoSecondToken(t *testing.T) {
	p := newPlane(t)
	for _, member := range []string{"", "viewer@example.com"} {
		opened := p.signIn("admin").get("/tokens")
		created := opened.submit("token", "name", "ci", "member", member).want(200, "Created ci")
		opened.submit("token", "name", "ci", "member", member).want(200, shownSecret(created))
		opened.submit("token", "name", "other", "member", member).want(200, "already created a token").submit("token").want(200, "Created other")
	}
	if n := len(must(p.client.Tokens(t.Context(), client.TokenOptions{})).Items); n != 4+4 {
		t.Errorf("got %d tokens, want the first four and four new ones", n)
	}
}

func TestMembersManageTheirOwnTokens(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	parent := must(p.client.CreateMemberToken(ctx, "viewer@example.com", client.NewMemberToken{Name: "short", ExpiresAt: time.Now().AddDate(0, 0, 10)}))
	p.tokens["short"] = parent.Secret
	page := p.signIn("short").get("/tokens").want(200, "!editor@example.com", `!name="member"`, `!value="edit"`)
	for _, days := range []string{"30", ""} {
		page.submit("token", "name", "mine", "days", days).want(200, "choose an earlier expiry")
	}
	page.submit("token", "name", "mine", "days", "7", "actions", "publish").want(200, "!Created mine")
	child := must(client.New(p.url, shownSecret(page.submit("token", "name", "mine", "days", "7", "rights", "all")), nil))
	if me := must(child.Whoami(ctx)); me.Role != "viewer" || me.Email != "viewer@example.com" {
		t.Errorf("the token acts as %+v", me)
	}
	others := must(p.client.Whoami(ctx)).TokenID
	editor := must(client.New(p.url, p.tokens["editor"], nil))
	scoped := must(client.New(p.url, must(editor.CreateToken(ctx, client.NewToken{Name: "scoped", Scope: &client.TokenScope{Actions: []string{"edit"}}})).Secret, nil))
	check(p.client.RevokeToken(ctx, parent.ID))
	for what, status := range map[string][2]int{
		"reading another's token":     {statusOf(editor.Token(ctx, others)), 404},
		"revoking another's token":    {statusOf(0, editor.RevokeToken(ctx, others)), 404},
		"a token for another user":    {statusOf(editor.CreateToken(ctx, client.NewToken{Name: "x", User: "admin@example.com"})), 404},
		"a token from a scoped token": {statusOf(scoped.CreateToken(ctx, client.NewToken{Name: "x", Scope: &client.TokenScope{Actions: []string{"read"}}})), 403},
		"a revoked token's child":     {statusOf(child.Whoami(ctx)), 401},
	} {
		if status[0] != status[1] {
			t.Errorf("%s: got status %d, want %d", what, status[0], status[1])
		}
	}
	var last *client.CreatedToken
	for range 98 {
		last = must(editor.CreateToken(ctx, client.NewToken{Name: "many"}))
	}
	full := p.signIn("editor").get("/tokens").submit("token", "name", "extra").want(200, "which is the limit")
	check(editor.RevokeToken(ctx, last.ID))
	full.submit("token").want(200, "Created extra")
}

func TestLastUseOfTokens(t *testing.T) {
	p, ctx := newPlane(t), t.Context()
	token := must(p.client.CreateMemberToken(ctx, "editor@example.com", client.NewMemberToken{Name: "ci"}))
	other := p.another()
	must(must(client.New(other.url, token.Secret, nil)).Whoami(ctx))
	if got := must(p.client.Token(ctx, token.ID)); !got.LastUsedAt.IsZero() {
		t.Errorf("a request wrote its use: %+v", got)
	}
	used := must(other.client.Token(ctx, token.ID)).LastUsedAt
	check(other.Close(ctx))
	if got := must(p.client.Token(ctx, token.ID)); used.IsZero() || !got.LastUsedAt.Equal(used) {
		t.Errorf("the saved use is %v, want %v", got.LastUsedAt, used)
	}
}
