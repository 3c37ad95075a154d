package access

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// Limits of passkeys.
const (
	// MaxPasskeys limits the passkeys of one user.
	MaxPasskeys = 10
	// ChallengeLifetime is the time that a user has to respond to their authenticator.
	ChallengeLifetime = 5 * time.Minute
	maxCredentialSize = 8 << 10
)

// Reasons for refusing a passkey. They wrap ErrForbidden.
var (
	ErrUnknownPasskey = fmt.Errorf("sign-in %w: this passkey was removed, or belongs to another server; use another one, or ask for a recovery link", model.ErrForbidden)
	ErrChallenge      = fmt.Errorf("the passkey's response is %w, because it is too old, was already used or was requested in another browser; try again", model.ErrForbidden)
	ErrBadPasskey     = fmt.Errorf("the passkey's response could not be verified, so it is %w; try again, or use another passkey", model.ErrForbidden)
	ErrClonedPasskey  = fmt.Errorf("sign-in %w: the passkey's counter has not advanced, so it may have been copied; use another one, or ask for a recovery link", model.ErrForbidden)
	ErrPasskeyLimit   = fmt.Errorf("more than %d passkeys are %w; remove one first", MaxPasskeys, model.ErrForbidden)
)

// Passkey is a WebAuthn credential. This package stores it, and its caller verifies signatures.
type Passkey struct {
	ID     string // the credential's ID, as unpadded base64url
	UserID string
	Name   string
	Host   string // the relying party's ID
	// Credential is the JSON of the public key, its flags and its counter.
	Credential        string
	CreatedAt, UsedAt time.Time
}

// PasskeyStore is the part of LoginStore that holds passkeys.
type PasskeyStore interface {
	// ChallengeKey returns the key of challenges. The first call stores fresh as that key.
	ChallengeKey(ctx context.Context, fresh []byte) ([]byte, error)
	// Passkeys lists a user's passkeys, oldest first.
	Passkeys(ctx context.Context, userID string) ([]Passkey, error)
	Passkey(ctx context.Context, id string) (Passkey, error)
	// AddPasskey returns ErrExists or ErrPasskeyLimit.
	AddPasskey(ctx context.Context, session [32]byte, k Passkey, a model.AuditEntry) error
	// UsePasskey saves the Credential and UsedAt of k, and creates s. It returns ErrChallenge unless the
	// passkey exists and UsedAt has advanced.
	UsePasskey(ctx context.Context, k Passkey, s Session, a model.AuditEntry) error
}

// A challenge consists of its time, random bytes and a MAC. It is not stored, so visitors who have
// not signed in cause no writes.
const challengeBodySize = 8 + 16

// Challenge returns a WebAuthn challenge that only one browser can answer. session is a secret of that
// browser: its session for a registration, and a cookie for a sign-in.
func (c *Sessions) Challenge(ctx context.Context, session string) ([]byte, error) {
	body := make([]byte, challengeBodySize)
	rand.Read(body) // never fails
	binary.BigEndian.PutUint64(body, uint64(c.clock.Now().UnixMicro()))
	mac, err := c.challengeMAC(ctx, body, session)
	return append(body, mac...), err
}

func (c *Sessions) challengeMAC(ctx context.Context, body []byte, session string) ([]byte, error) {
	release, err := c.auth.lookupSlot(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	key, err := c.logins.ChallengeKey(ctx, []byte(NewSecret()))
	if err != nil {
		return nil, err
	}
	mac := hmac.New(sha256.New, key)
	mac.Write(body)
	mac.Write([]byte(session))
	return mac.Sum(nil), nil
}

// checkChallenge returns the time at which Challenge returned challenge for session, or ErrChallenge.
func (c *Sessions) checkChallenge(ctx context.Context, challenge []byte, session string) (time.Time, error) {
	if len(challenge) <= challengeBodySize || session == "" {
		return time.Time{}, ErrChallenge
	}
	body, mac := challenge[:challengeBodySize], challenge[challengeBodySize:]
	want, err := c.challengeMAC(ctx, body, session)
	if err != nil {
		return time.Time{}, err
	}
	issued := time.UnixMicro(int64(binary.BigEndian.Uint64(body))).UTC()
	if !hmac.Equal(mac, want) || c.clock.Now().Sub(issued) > ChallengeLifetime {
		return time.Time{}, ErrChallenge
	}
	return issued, nil
}

// Passkeys lists the passkeys of a session's owner, oldest first.
func (c *Sessions) Passkeys(ctx context.Context, owner model.Principal) ([]Passkey, error) {
	return c.logins.Passkeys(ctx, owner.UserID)
}

// AddPasskey stores k for the user of a personal session. The caller must have verified that the
// authenticator created k in response to challenge.
func (c *Sessions) AddPasskey(ctx context.Context, secret string, challenge []byte, k Passkey, from string) error {
	p, err := c.personOf(ctx, secret, from)
	if err != nil {
		return err
	}
	if _, err := c.checkChallenge(ctx, challenge, secret); err != nil {
		return err
	}
	if problem := model.BadTitle(k.Name); problem != "" {
		return model.Malformed("", "passkey", "name_invalid", "%s", problem)
	}
	if len(k.Credential) > maxCredentialSize {
		return model.Malformed("", "passkey", "malformed", "the passkey is larger than %d bytes; use another authenticator", maxCredentialSize)
	}
	a := c.audit.Entry(p, p.Workspace, "passkey.create", k.Name)
	k.UserID, k.CreatedAt = p.UserID, a.At
	return c.logins.AddPasskey(ctx, HashSecret(secret), k, a)
}

// Assertion is a passkey's response at a sign-in.
type Assertion struct {
	PasskeyID string
	Challenge []byte
	Browser   string // as passed to Challenge
	// Verify must check that the passkey has signed Challenge, and return its new Credential.
	Verify func(Passkey) (string, error)
	From   string
}

// SignInPasskey returns the secret of a new personal session. It records refusals in the audit log.
func (c *Sessions) SignInPasskey(ctx context.Context, response Assertion) (string, error) {
	issued, challengeErr := c.checkChallenge(ctx, response.Challenge, response.Browser)
	if challengeErr != nil && !errors.Is(challengeErr, ErrChallenge) {
		return "", challengeErr
	}
	k, account, err := c.findPasskey(ctx, response.PasskeyID)
	login := account.findLogin(func(l Login) bool { return slices.Contains(l.Passkeys, k.ID) })
	var secret string
	if err = cmp.Or(challengeErr, err); err == nil {
		// Each sign-in needs a later challenge than the last one, so no response works twice.
		k.UsedAt = issued
		secret, err = c.usePasskey(ctx, k, account, login, response)
	}
	if errors.Is(err, model.ErrForbidden) {
		c.recordRefusal(ctx, k, account.Email, login, response.From, err)
	}
	return secret, err
}

func (c *Sessions) findPasskey(ctx context.Context, id string) (Passkey, Account, error) {
	release, err := c.auth.lookupSlot(ctx)
	if err != nil {
		return Passkey{}, Account{}, err
	}
	defer release()
	k, err := c.logins.Passkey(ctx, id)
	if errors.Is(err, model.ErrNotFound) {
		return Passkey{}, Account{}, ErrUnknownPasskey
	}
	if err != nil {
		return Passkey{}, Account{}, err
	}
	account, err := c.logins.Account(ctx, k.UserID)
	return k, account, unauthenticatedIfMissing(err)
}

func (c *Sessions) usePasskey(ctx context.Context, k Passkey, account Account, login Login, response Assertion) (_ string, err error) {
	if k.Credential, err = response.Verify(k); err != nil {
		return "", err
	}
	p, err := c.arrival(ctx, account, login)
	if err != nil {
		return "", err
	}
	p.From = response.From
	a := c.audit.Entry(p, p.Workspace, "session.create", p.Email)
	a.Detail = model.AuditDetail(map[string]any{"method": "passkey", "passkey": k.Name})
	s, secret := newPersonalSession(p.UserID, p.Workspace, a.At, SessionLifetime)
	if err := c.logins.UsePasskey(ctx, k, s, a); err != nil {
		return "", unauthenticatedIfMissing(err)
	}
	return secret, nil
}
