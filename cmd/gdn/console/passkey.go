package console

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/go-webauthn/webauthn/protocol"
	"github.com/go-webauthn/webauthn/webauthn"

	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	accounts "github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

var errNoPasskeys = problem(http.StatusConflict, "Passkeys need HTTPS and a host name with a dot, such as edge.example.com, or the address localhost. "+
	"Ask an operator to give the console such an address, and to set GUARDYN_CONSOLE_URL.")

// anyKeyOrder admits the authenticators that do not sort the keys of their CBOR maps.
var anyKeyOrder = protocol.WithResponsePolicy(protocol.ResponsePolicy{AllowNonCanonicalKeyOrder: true})

// origin returns the scheme and host at which browsers reach the console.
func (r *request) origin() string {
	return cmp.Or(r.server.config.origin(), pick(r.newCookie("").Secure, "https://", "http://")+r.Host)
}

// relyingParty returns the console as WebAuthn sees it, or errNoPasskeys if browsers would refuse it.
func (r *request) relyingParty() (*webauthn.WebAuthn, error) {
	u, err := url.Parse(r.origin())
	if err != nil {
		return nil, errNoPasskeys
	}
	host := strings.ToLower(u.Hostname())
	isAddress := errorOf(netip.ParseAddr(host)) == nil
	isSecure := u.Scheme == "https" || host == "localhost"
	if isAddress || !isSecure {
		return nil, errNoPasskeys
	}
	rp, err := webauthn.New(&webauthn.Config{
		RPID: host, RPDisplayName: "Guardyn", RPOrigins: []string{r.origin()},
		// Some clients report extensions that were not requested, and nothing here depends on any.
		ExtensionsUnsolicitedOutputPolicy: protocol.UnsolicitedOutputPolicyIgnore,
		// A passkey is the only factor, so the authenticator must verify its user.
		AuthenticatorSelection: protocol.AuthenticatorSelection{
			ResidentKey: protocol.ResidentKeyRequirementRequired, RequireResidentKey: new(true), UserVerification: protocol.VerificationRequired,
		},
		Timeouts: webauthn.TimeoutsConfig{
			Login:        webauthn.TimeoutConfig{Timeout: accounts.ChallengeLifetime},
			Registration: webauthn.TimeoutConfig{Timeout: accounts.ChallengeLifetime},
		},
	})
	if err != nil {
		return nil, errNoPasskeys
	}
	return rp, nil
}

func (r *request) hasPasskeys() bool { return errorOf(r.relyingParty()) == nil }

// localhostURL returns this page at localhost if only its loopback address prevents passkeys, or else "".
func (r *request) localhostURL() string {
	here := r.origin() + r.self()
	there := describe.PasskeyURL(here)
	return pick(there != here && r.server.config.URL == "", there, "")
}

// passkeyUser implements webauthn.User.
type passkeyUser struct {
	id, email   string
	credentials []webauthn.Credential
}

func (u passkeyUser) WebAuthnID() []byte                         { return []byte(u.id) }
func (u passkeyUser) WebAuthnName() string                       { return u.email }
func (u passkeyUser) WebAuthnDisplayName() string                { return u.email }
func (u passkeyUser) WebAuthnCredentials() []webauthn.Credential { return u.credentials }

// A ceremony is a registration or a sign-in. Nothing is stored between its two requests, which may reach
// different control planes. The second one rebuilds it from the challenge, which Sessions authenticates.
type ceremony struct {
	rp      *webauthn.WebAuthn
	options any // for the browser
	session *webauthn.SessionData
	user    passkeyUser // of a registration
}

func (r *request) registration(challenge []byte) (c ceremony, err error) {
	if c.rp, err = r.relyingParty(); err != nil {
		return c, err
	}
	existing, err := r.server.sessions.Passkeys(r.ctx, r.user)
	if err != nil {
		return c, err
	}
	var excluded []protocol.CredentialDescriptor
	for _, k := range existing {
		var credential webauthn.Credential
		if err := json.Unmarshal([]byte(k.Credential), &credential); err != nil {
			return c, err
		}
		excluded = append(excluded, credential.Descriptor())
	}
	withChallenge := func(o *protocol.PublicKeyCredentialCreationOptions) error { o.Challenge = challenge; return nil }
	c.user = passkeyUser{id: r.user.UserID, email: r.user.Email}
	c.options, c.session, err = c.rp.BeginRegistration(c.user, webauthn.WithExclusions(excluded), withChallenge)
	return c, err
}

func (r *request) login(challenge []byte) (c ceremony, err error) {
	if c.rp, err = r.relyingParty(); err != nil {
		return c, err
	}
	c.options, c.session, err = c.rp.BeginDiscoverableLogin(webauthn.WithChallenge(challenge))
	return c, err
}

// sendPasskeyOptions responds with what the browser needs to begin a ceremony. Only a request with the same
// secret can complete it.
func (r *request) sendPasskeyOptions(begin func(challenge []byte) (ceremony, error), secret string) error {
	challenge, err := r.server.sessions.Challenge(r.ctx, secret)
	if err != nil {
		return err
	}
	c, err := begin(challenge)
	if err != nil {
		return err
	}
	r.w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(r.w).Encode(c.options) // the client has gone
	return nil
}

// signedChallenge returns the challenge that a response claims to answer.
func signedChallenge(data protocol.CollectedClientData) ([]byte, error) {
	challenge, err := base64.RawURLEncoding.DecodeString(data.Challenge)
	if err != nil || len(challenge) < protocol.MinimumChallengeLength {
		return nil, accounts.ErrBadPasskey
	}
	return challenge, nil
}

// refusePasskey logs why a response is invalid, which is often a wrong GUARDYN_CONSOLE_URL.
func (r *request) refusePasskey(cause error) error {
	var detail string
	if e, ok := errors.AsType[*protocol.Error](cause); ok {
		detail = e.DevInfo
	}
	r.server.log.Info("refused a passkey's response", "origin", excerpt(r.origin()), "error", excerpt(cause.Error()), "detail", excerpt(detail))
	return accounts.ErrBadPasskey
}

// addPasskey completes a registration.
func (r *request) addPasskey(name string) error {
	response, err := protocol.ParseCredentialCreationResponseBytes([]byte(r.PostForm.Get("credential")), anyKeyOrder)
	if err != nil {
		return r.refusePasskey(err)
	}
	challenge, err := signedChallenge(response.Response.CollectedClientData)
	if err != nil {
		return err
	}
	c, err := r.registration(challenge)
	if err != nil {
		return err
	}
	credential, err := c.rp.CreateCredential(c.user, *c.session, response)
	if err != nil {
		return r.refusePasskey(err)
	}
	credential.Attestation = webauthn.CredentialAttestation{} // nothing depends on the authenticator's maker
	stored, err := json.Marshal(credential)
	if err != nil {
		return err
	}
	k := accounts.Passkey{ID: base64.RawURLEncoding.EncodeToString(credential.ID), Name: name, Host: c.rp.Config.RPID, Credential: string(stored)}
	err = r.server.sessions.AddPasskey(r.ctx, r.secret, challenge, k, r.remoteHost())
	if errors.Is(err, model.ErrExists) {
		return problem(http.StatusConflict, "This passkey is already registered.")
	}
	return err
}

// passkeySession completes a sign-in, and returns the secret of its session.
func (r *request) passkeySession() (string, error) {
	response, err := protocol.ParseCredentialRequestResponseBytes([]byte(r.PostForm.Get("credential")), anyKeyOrder)
	if err != nil {
		return "", r.refusePasskey(err)
	}
	challenge, err := signedChallenge(response.Response.CollectedClientData)
	if err != nil {
		return "", err
	}
	c, err := r.login(challenge)
	if err != nil {
		return "", err
	}
	verify := func(k accounts.Passkey) (string, error) {
		// Without GUARDYN_CONSOLE_URL, the client chooses the host.
		if k.Host != c.rp.Config.RPID {
			return "", accounts.ErrUnknownPasskey
		}
		user := passkeyUser{id: k.UserID, credentials: make([]webauthn.Credential, 1)}
		if err := json.Unmarshal([]byte(k.Credential), &user.credentials[0]); err != nil {
			return "", err
		}
		// This changes when a passkey starts to sync. WebAuthn compares it only for a policy that uses it.
		user.credentials[0].Flags.BackupEligible = response.Response.AuthenticatorData.Flags.HasBackupEligible()
		owner := func(_, _ []byte) (webauthn.User, error) { return user, nil }
		credential, err := c.rp.ValidateDiscoverableLogin(owner, *c.session, response)
		if err != nil {
			return "", r.refusePasskey(err)
		}
		if credential.Authenticator.CloneWarning {
			return "", accounts.ErrClonedPasskey
		}
		updated, err := json.Marshal(credential)
		return string(updated), err
	}
	return r.server.sessions.SignInPasskey(r.ctx, accounts.Assertion{
		PasskeyID: base64.RawURLEncoding.EncodeToString(response.RawID), Challenge: challenge,
		Browser: r.cookie(browserCookie), Verify: verify, From: r.remoteHost(),
	})
}
