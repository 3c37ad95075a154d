package console

import (
	"cmp"
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
	accounts "github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

const (
	sessionCookie = "gdn_session"
	noticeCookie  = "gdn_notice"
	oidcCookie    = "gdn_oidc"
	// warningsCookie takes the warnings of a published form to the page of its result, one on each line.
	warningsCookie = "gdn_warnings"
	// browserCookie ties the challenge of a sign-in to the browser that requested it.
	browserCookie = "gdn_browser"
	// idTokenCookie holds the ID token, which identifies the provider's session at sign-out.
	idTokenCookie   = "gdn_id_token"
	signedOutCookie = "gdn_signed_out"
)

// newCookie returns a cookie without a value. Over TLS, the __Host- prefix stops a site on a sibling
// domain from setting it. A client that forges X-Forwarded-Proto affects only its own cookies.
func (r *request) newCookie(name string) *http.Cookie {
	c := &http.Cookie{Name: name, Path: root, HttpOnly: true, SameSite: http.SameSiteLaxMode}
	scheme, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Proto"), ",") // the first proxy's
	if r.TLS != nil || strings.HasPrefix(r.server.config.URL, "https:") || strings.EqualFold(strings.TrimSpace(scheme), "https") {
		c.Name, c.Path, c.Secure = "__Host-"+name, "/", true
	}
	return c
}

// setCookie sets a cookie, or deletes it if lifetime is negative.
func (r *request) setCookie(name, value string, lifetime time.Duration) {
	c := r.newCookie(name)
	c.Value, c.MaxAge = url.QueryEscape(value), int(lifetime.Seconds())
	http.SetCookie(r.w, c)
}

func (r *request) cookie(name string) (value string) {
	if c, err := r.Cookie(r.newCookie(name).Name); err == nil {
		value, _ = url.QueryUnescape(c.Value)
	}
	return value
}

func signIn(r *request) error {
	if r.posted("passkey-options") {
		browser := cmp.Or(r.cookie(browserCookie), rand.Text()) // another tab may be waiting too
		r.setCookie(browserCookie, browser, accounts.ChallengeLifetime)
		return r.sendPasskeyOptions(r.login, browser)
	}
	if code := r.param("code"); accounts.IsPersonal(code) {
		return usePersonalLink(r, code)
	} else if code != "" {
		return signInByLink(r, code)
	}
	if r.posted("passkey") {
		secret, err := r.passkeySession()
		if err != nil {
			return r.signInFailed(err)
		}
		return r.startSession(secret, r.param("next"))
	}
	var token, secret string
	f := tokenForm(&token)
	if r.submit(f, func() (err error) {
		if secret, err = r.server.sessions.SignIn(r.ctx, strings.TrimSpace(token), r.remoteHost()); err == nil {
			_, err = r.server.sessions.Authenticate(r.ctx, secret)
		}
		if errors.Is(err, model.ErrUnauthenticated) {
			f.Reject("token", errors.New("the token is unknown, expired or revoked, or its user has no role"))
		}
		return err
	}) {
		return r.startSession(secret, r.param("next"))
	}
	return r.render(http.StatusOK, signInPage(r, f))
}

func tokenForm(token *string) *form.Form {
	return form.New("token", "Sign in", form.Bind("token", "API token", token).As(form.Password).Require().Example("gdn_…"))
}

// A link that no longer works reveals nothing about its user, so these list every possible cause.
const (
	tokenLinkGone    = "This link has expired or was already used. Run gdn console for a new one."
	personalLinkGone = "This link has expired or was already used, a newer one has replaced it, or your access or " +
		"its sender's has changed. Sign in with your passkey, or ask for a new link."
)

// signInByLink asks for confirmation first. A chat preview therefore cannot use up the link, and
// nobody is signed in to another person's account unawares.
func signInByLink(r *request, code string) error {
	owner, err := r.server.sessions.LinkOwner(r.ctx, code)
	if err == nil && !r.posted("link") {
		return r.render(http.StatusOK, linkPage(r, owner.Email, owner.WorkspaceName))
	}
	var secret string
	if err == nil {
		secret, err = r.server.sessions.RedeemLink(r.ctx, code, r.remoteHost())
	}
	if err != nil {
		return r.linkFailed(err, tokenLinkGone)
	}
	return r.startSession(secret, r.param("next"))
}

// usePersonalLink is like signInByLink for an invitation, a device link or a recovery link.
func usePersonalLink(r *request, code string) error {
	sessions, secret := r.server.sessions, r.cookie(sessionCookie)
	offer, err := sessions.Offer(r.ctx, code)
	if err != nil {
		return r.linkFailed(err, personalLinkGone)
	}
	switch {
	case r.act("link", func() (err error) { secret, err = sessions.RedeemLink(r.ctx, code, r.remoteHost()); return err }):
		return r.startSession(secret, link("/account")) // this device has no passkey yet
	case r.act("accept", func() error { return sessions.AcceptLink(r.ctx, secret, code, r.remoteHost()) }):
		return r.redirect(link("/"), "The invitation is accepted.")
	case r.act("passkey", func() (err error) { secret, err = r.acceptWithPasskey(code); return err }):
		return r.startSession(secret, "")
	}
	user, err := sessions.Authenticate(r.ctx, r.cookie(sessionCookie))
	return r.render(http.StatusOK, offerPage(r, offer, err == nil && user.UserID == offer.UserID && user.TokenID == ""))
}

// acceptWithPasskey signs in, accepts an invitation in the new session, and returns that session's secret.
func (r *request) acceptWithPasskey(code string) (string, error) {
	secret, err := r.passkeySession()
	if err != nil {
		return "", err
	}
	if err := r.server.sessions.AcceptLink(r.ctx, secret, code, r.remoteHost()); err != nil {
		_ = r.server.sessions.SignOut(r.ctx, secret, r.remoteHost()) // its secret was never sent to the browser
		return "", err
	}
	return secret, nil
}

func (r *request) linkFailed(err error, gone string) error {
	return r.signInFailed(pick[error](errors.Is(err, model.ErrUnauthenticated), problem(http.StatusGone, gone), err))
}

func (r *request) signInFailed(err error) error {
	f := tokenForm(new(string))
	f.Action, r.failed = link("/sign-in"), r.explain(err)
	return r.render(http.StatusOK, signInPage(r, f))
}

// startSession replaces the browser's session and continues to next if that is a console page.
func (r *request) startSession(secret, next string) error {
	_ = r.server.sessions.SignOut(r.ctx, r.cookie(sessionCookie), r.remoteHost()) // there is usually none
	r.setCookie(sessionCookie, secret, accounts.SessionLifetime)
	u, err := url.Parse(next)
	if err != nil || !strings.HasPrefix(next, root+"/") || strings.Contains(u.Path, "..") || strings.Contains(u.Path, `\`) {
		return r.redirect(link("/"), "")
	}
	return r.redirect(u.RequestURI(), "")
}

func changeSession(r *request) error {
	switch {
	case r.posted("sign-out"):
		if err := r.server.sessions.SignOut(r.ctx, r.secret, r.remoteHost()); err != nil {
			return err
		}
		r.setCookie(sessionCookie, "", -time.Second)
		if r.server.sso != nil && r.user.TokenID == "" && !r.personal() {
			return r.signOutOfProvider()
		}
		return r.redirect(link("/sign-in"), "")
	case r.posted("switch"):
		if err := r.server.sessions.SwitchWorkspace(r.ctx, r.secret, r.PostForm.Get("workspace")); err != nil {
			return err
		}
	}
	return home(r)
}
