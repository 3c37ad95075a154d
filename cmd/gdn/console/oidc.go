package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/guardyn-edge/guardyn/controlplane/access"
)

// OIDCConfig configures sign-in with an OpenID Connect provider. Each field has a GUARDYN_OIDC_
// variable. An empty Issuer turns it off.
type OIDCConfig struct {
	Issuer, ClientID, ClientSecret string
	// Scopes are requested in addition to openid and email.
	Scopes []string
	// GroupsClaim is the claim that lists the user's groups, or a path to it such as
	// realm_access.roles. The default is "groups".
	GroupsClaim string
	Roles       []access.GroupRole
	// TrustEmail accepts an address if the provider does not report whether it is verified. Such an
	// address never leads to operator rights.
	TrustEmail bool
	// Required leaves links, passkeys and tokens as ways to sign in only to operators.
	Required bool
}

func (c OIDCConfig) check(consoleURL string) error {
	if c.Issuer == "" && c.ClientID == "" && c.Roles == nil && !c.Required {
		return nil
	}
	if c.Issuer == "" || c.ClientID == "" || consoleURL == "" {
		return errors.New("single sign-on needs GUARDYN_OIDC_ISSUER, GUARDYN_OIDC_CLIENT_ID and GUARDYN_CONSOLE_URL")
	}
	if _, ok := parseProviderURL(c.Issuer); !ok {
		return fmt.Errorf("GUARDYN_OIDC_ISSUER must be an https URL, or an http URL on loopback, got %q", c.Issuer)
	}
	return nil
}

// parseProviderURL accepts an https URL, or an http URL on loopback.
func parseProviderURL(s string) (*url.URL, bool) {
	u, err := url.Parse(s)
	return u, err == nil && u.Host != "" && (u.Scheme == "https" || u.Scheme == "http" && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()))
}

const (
	providerTimeout = 10 * time.Second
	// flowLifetime is the time that a user has to sign in at the provider.
	flowLifetime = 10 * time.Minute
	// maxCookieValue keeps a cookie below the 4,096 bytes that browsers accept.
	maxCookieValue = 3500
	// signedOutLifetime is how long after a sign-out the provider must ask for credentials again.
	signedOutLifetime = 30 * 24 * time.Hour
)

// provider is an identity provider. It is first contacted at a sign-in, so that its outage cannot
// stop a control plane from starting.
type provider struct {
	OIDCConfig
	callback   string
	discovered atomic.Pointer[oidc.Provider]
}

func newProvider(c Config) *provider {
	if c.OIDC.Issuer == "" {
		return nil
	}
	return &provider{OIDCConfig: c.OIDC, callback: c.origin() + root + "/oidc/callback"}
}

func providerContext(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, &http.Client{Timeout: providerTimeout})
}

func (p *provider) discover(ctx context.Context) (*oauth2.Config, error) {
	if p.discovered.Load() == nil {
		found, err := oidc.NewProvider(ctx, p.Issuer)
		if err != nil {
			return nil, err
		}
		p.discovered.Store(found)
	}
	return &oauth2.Config{
		ClientID: p.ClientID, ClientSecret: p.ClientSecret, Endpoint: p.discovered.Load().Endpoint(), RedirectURL: p.callback,
		Scopes: append([]string{oidc.ScopeOpenID, "email"}, p.Scopes...),
	}, nil
}

// startOIDC starts the code flow. The PKCE verifier is stored in a cookie, and the state and nonce
// are derived from it, so only this browser can finish the flow, at any control plane.
func startOIDC(r *request) error {
	if r.server.sso == nil {
		return errNoPage
	}
	config, err := r.server.sso.discover(providerContext(r.ctx))
	if err != nil {
		return r.providerFailed(err)
	}
	verifier, next := oauth2.GenerateVerifier(), r.param("next")
	if len(url.QueryEscape(next)) > maxCookieValue {
		next = ""
	}
	r.setCookie(oidcCookie, verifier+" "+next, flowLifetime)
	options := []oauth2.AuthCodeOption{oidc.Nonce(fingerprint("nonce", verifier)), oauth2.S256ChallengeOption(verifier)}
	if r.cookie(signedOutCookie) != "" {
		// The provider may have no logout endpoint, or the user may not have confirmed there.
		options = append(options, oauth2.SetAuthURLParam("prompt", "login"))
	}
	return r.redirect(config.AuthCodeURL(fingerprint("state", verifier), options...), "")
}

func finishOIDC(r *request) error {
	if r.server.sso == nil {
		return errNoPage
	}
	verifier, next, _ := strings.Cut(r.cookie(oidcCookie), " ")
	if verifier == "" || r.param("state") != fingerprint("state", verifier) {
		return r.signInFailed(problem(http.StatusBadRequest, "The sign-in expired or was started in another browser. Try again."))
	}
	r.setCookie(oidcCookie, "", -time.Second)
	if code := r.param("error"); code != "" {
		return r.signInFailed(problem(http.StatusForbidden, "The identity provider refused the sign-in: "+excerpt(code)))
	}
	user, err := r.server.sso.identify(providerContext(r.ctx), r.param("code"), verifier, r.server.log)
	if err != nil {
		return r.providerFailed(err)
	}
	signIn := pick(user.assumed, r.server.sessions.SignInAssumed, r.server.sessions.SignInIdentity)
	secret, err := signIn(r.ctx, user.Identity, r.server.sso.Roles, r.remoteHost())
	if err != nil {
		return r.signInFailed(err)
	}
	r.setCookie(signedOutCookie, "", -time.Second)
	r.setCookie(idTokenCookie, pick(len(user.idToken) <= maxCookieValue, user.idToken, ""), access.SessionLifetime)
	return r.startSession(secret, next)
}

var errGroupsOmitted = errors.New("the provider sent a reference instead of the user's groups, as Entra ID does above 200 groups; " +
	"send only the groups that are assigned to the application, or use app roles")

func (r *request) providerFailed(err error) error {
	r.server.log.Warn("single sign-on failed", "issuer", r.server.sso.Issuer, "error", err)
	if errors.Is(err, errGroupsOmitted) {
		return r.signInFailed(problem(http.StatusForbidden, "The identity provider did not list your groups, usually because there are too many. "+
			"Your roles are unchanged. Ask an operator to limit the groups that it sends."))
	}
	return r.signInFailed(problem(http.StatusBadGateway, "Single sign-on failed. Try again, or ask an operator to check the control plane's log."))
}

// authenticated is a user whom the provider has signed in.
type authenticated struct {
	access.Identity
	assumed bool // the provider did not report whether Email is verified
	idToken string
}

// identify exchanges an authorization code for a verified identity.
func (p *provider) identify(ctx context.Context, code, verifier string, log *slog.Logger) (none authenticated, _ error) {
	config, err := p.discover(ctx)
	if err != nil {
		return none, err
	}
	tokens, err := config.Exchange(ctx, code, oauth2.VerifierOption(verifier))
	if err != nil {
		return none, err
	}
	raw, _ := tokens.Extra("id_token").(string)
	token, err := p.discovered.Load().Verifier(&oidc.Config{ClientID: p.ClientID}).Verify(ctx, raw)
	if err != nil {
		return none, err
	}
	var own claims
	if err := token.Claims(&own); err != nil {
		return none, err
	}
	// Another audience is trusted only in a token that was issued to this client (Core §3.1.3.7).
	shared := slices.ContainsFunc(token.Audience, func(a string) bool { return a != p.ClientID })
	if token.Nonce != fingerprint("nonce", verifier) || (shared || own["azp"] != nil) && own["azp"] != p.ClientID {
		return none, errors.New("the ID token belongs to another sign-in or client")
	}

	user := authenticated{Identity: access.Identity{Issuer: p.Issuer, Subject: token.Subject}, idToken: raw}
	user.Email, user.assumed = own.email(p.TrustEmail)
	name := cmp.Or(p.GroupsClaim, "groups")
	groups := own.find(name)
	needsEmail, needsGroups := user.Email == "" && !own.deniesEmail(), groups == nil && len(p.Roles) > 0
	var extra claims
	if needsEmail || needsGroups && !own.omits(name) {
		if extra, err = p.userInfo(ctx, tokens, token.Subject); err != nil && needsGroups {
			return none, err
		} else if err != nil { // a known identity needs no address
			log.Warn("could not read the user's email address from the provider", "issuer", p.Issuer, "error", err)
		}
	}
	if needsEmail {
		user.Email, user.assumed = extra.email(p.TrustEmail)
	}
	if needsGroups {
		if groups = extra.find(name); groups == nil && (own.omits(name) || extra.omits(name)) {
			return none, fmt.Errorf("subject %q: %w", token.Subject, errGroupsOmitted)
		} else if groups == nil {
			log.Warn("the provider sent no groups claim, so the user gets no mapped role", "claim", name, "subject", token.Subject)
		}
	}
	user.Groups = claimStrings(groups)
	return user, nil
}

// userInfo returns the claims of the UserInfo endpoint, or nil if the provider has none.
func (p *provider) userInfo(ctx context.Context, tokens *oauth2.Token, subject string) (c claims, _ error) {
	issuer := p.discovered.Load()
	if issuer.UserInfoEndpoint() == "" {
		return nil, nil
	}
	info, err := issuer.UserInfo(ctx, oauth2.StaticTokenSource(tokens))
	if err != nil {
		return nil, fmt.Errorf("UserInfo: %w", err)
	}
	if info.Subject != subject { // Core §5.3.2
		return nil, errors.New("the UserInfo response has another subject than the ID token")
	}
	err = info.Claims(&c)
	return c, err
}

// signOutOfProvider continues a sign-out at the provider (RP-Initiated Logout 1.0). It responds with
// a page that refreshes, because browsers apply form-action to every redirect that follows a form.
func (r *request) signOutOfProvider() error {
	hint := r.cookie(idTokenCookie)
	r.setCookie(idTokenCookie, "", -time.Second)
	r.setCookie(signedOutCookie, "1", signedOutLifetime)
	to, err := r.server.sso.logoutURL(providerContext(r.ctx), hint)
	if err != nil {
		r.server.log.Warn("could not sign a user out of the provider", "issuer", r.server.sso.Issuer, "error", err)
	}
	if to != "" {
		r.w.Header().Set("Refresh", "0; url="+to)
	}
	return r.render(http.StatusOK, signedOutPage(r, to))
}

// logoutURL returns "" if the provider has no logout endpoint. It sets no post_logout_redirect_uri,
// because a provider refuses the whole request if that is not registered.
func (p *provider) logoutURL(ctx context.Context, idToken string) (string, error) {
	if _, err := p.discover(ctx); err != nil {
		return "", err
	}
	var metadata struct {
		Endpoint string `json:"end_session_endpoint"`
	}
	if err := p.discovered.Load().Claims(&metadata); err != nil || metadata.Endpoint == "" {
		return "", err
	}
	u, ok := parseProviderURL(metadata.Endpoint)
	if !ok {
		return "", fmt.Errorf("end_session_endpoint is not an https URL: %q", metadata.Endpoint)
	}
	query := u.Query()
	query.Set("client_id", p.ClientID)
	if idToken != "" {
		query.Set("id_token_hint", idToken)
	}
	u.RawQuery = query.Encode()
	return u.String(), nil
}
