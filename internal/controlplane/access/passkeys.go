package access

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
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
	ErrUnknownPasskey = fmt.Errorf("sign-in %w: this passkey was removed, or belongs to another server; use another one, or ask for a new sign-in link", model.ErrForbidden)
	ErrChallenge      = fmt.Errorf("the passkey's response is %w, because it is too old or was already used; try again", model.ErrForbidden)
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

// PasskeyStore is the part of PersonStore that holds passkeys.
type PasskeyStore interface {
	// ChallengeKey returns the key of challenges. The first call stores fresh as that key.
	ChallengeKey(ctx context.Context, fresh []byte) ([]byte, error)
	// Passkeys lists a user's passkeys, oldest first.
	Passkeys(ctx context.Context, userID string) ([]Passkey, error)
	Passkey(ctx context.Context, id string) (Passkey, error)
	// AddPasskey returns ErrExists or ErrPasskeyLimit.
	AddPasskey(ctx context.Context, session [32]byte, k Passkey, a model.AuditEntry) error
	// DeletePasskey also ends the user's other personal sessions, which the passkey may have begun.
	DeletePasskey(ctx context.Context, session [32]byte, userID, id string, a model.AuditEntry) error
	// UsePasskey saves the Credential and UsedAt of k, and creates s. It returns ErrChallenge unless the
	// passkey exists and UsedAt has advanced.
	UsePasskey(ctx context.Context, k Passkey, s Session, a model.AuditEntry) error
}

// A challenge consists of its time, random bytes and a MAC. It is not stored, so visitors who have
// not signed in cause no writes.
const challengeBodySize = 8 + 16

// Challenge returns a WebAuthn challenge. session is the secret of the session that registers a
// passkey, or empty for a sign-in.
func (c *Sessions) Challenge(ctx context.Context, session string) ([]byte, error) {
	body := make([]byte, challengeBodySize)
	rand.Read(body) // never fails
	binary.BigEndian.PutUint64(body, uint64(c.clock.Now().UnixMicro()))
	mac, err := c.challengeMAC(ctx, body, session)
	return append(body, mac...), err
}

func (c *Sessions) challengeMAC(ctx context.Context, body []byte, session string) ([]byte, error) {
	if c.persons == nil {
		return nil, model.ErrStoreUnsupported
	}
	release, err := c.auth.lookupSlot(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	key, err := c.persons.ChallengeKey(ctx, []byte(NewSecret()))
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
	if len(challenge) <= challengeBodySize {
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

// Passkeys lists the passkeys of a session's or link's owner, oldest first.
func (c *Sessions) Passkeys(ctx context.Context, owner model.Principal) ([]Passkey, error) {
	if c.persons == nil {
		return nil, nil
	}
	return c.persons.Passkeys(ctx, owner.UserID)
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
	return c.persons.AddPasskey(ctx, HashSecret(secret), k, a)
}

// DeletePasskey removes a passkey of the user of a personal session, and ends their other sessions.
func (c *Sessions) DeletePasskey(ctx context.Context, secret, id, from string) error {
	p, err := c.personOf(ctx, secret, from)
	if err != nil {
		return err
	}
	k, err := c.persons.Passkey(ctx, id)
	if err != nil {
		return err
	}
	return c.persons.DeletePasskey(ctx, HashSecret(secret), p.UserID, id, c.audit.Entry(p, p.Workspace, "passkey.delete", k.Name))
}

// SignInPasskey returns the secret of a new personal session. verify must check that the passkey has
// signed challenge, and return its new Credential.
func (c *Sessions) SignInPasskey(ctx context.Context, id string, challenge []byte, verify func(Passkey) (string, error), from string) (string, error) {
	issued, err := c.checkChallenge(ctx, challenge, "")
	if err != nil {
		return "", err
	}
	k, err := c.persons.Passkey(ctx, id)
	if errors.Is(err, model.ErrNotFound) {
		return "", ErrUnknownPasskey
	}
	if err != nil {
		return "", err
	}
	if k.Credential, err = verify(k); err != nil {
		return "", err
	}
	person, err := c.persons.Person(ctx, k.UserID)
	if err != nil {
		return "", unauthenticatedIfMissing(err)
	}
	p, err := c.arrival(ctx, person)
	if err != nil {
		return "", err
	}
	p.From = from
	a := c.audit.Entry(p, p.Workspace, "session.create", p.Email)
	a.Detail = model.AuditDetail(map[string]any{"method": "passkey", "passkey": k.Name})
	s, secret := newPersonalSession(p.UserID, p.Workspace, a.At, SessionLifetime)
	// Each sign-in needs a later challenge than the last one, so no response works twice.
	k.UsedAt = issued
	if err := c.persons.UsePasskey(ctx, k, s, a); err != nil {
		return "", unauthenticatedIfMissing(err)
	}
	return secret, nil
}
