package live

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
)

// Keys holds the control plane's keys, and finds those that authenticate stored versions. A key
// from the database counts only if a configured key has endorsed it.
type Keys struct {
	Signing seal.SigningKey
	Trusted seal.TrustedKeys // the keys that nodes trust
	Own     seal.TrustedKeys // only the public key of Signing

	configured seal.TrustedKeys // the signing key, and the trusted and retired keys
	store      Store
}

// NewKeys returns the Keys for a signing key. If trusted is empty, nodes trust only that key.
func NewKeys(store Store, signing seal.SigningKey, trusted, retired seal.TrustedKeys) (*Keys, error) {
	own, err := seal.Trust(signing.Public())
	if err != nil {
		return nil, fmt.Errorf("signing key: %w", err)
	}
	if len(trusted.IDs()) == 0 {
		trusted = own
	}
	all := []seal.PublicKey{signing.Public()}
	for _, k := range slices.Concat(trusted.Keys(), retired.Keys()) {
		if !slices.Contains(all, k) {
			all = append(all, k)
		}
	}
	configured, err := seal.Trust(all...)
	return &Keys{Signing: signing, Trusted: trusted, Own: own, configured: configured, store: store}, err
}

// VerifyManaged checks that a configured key has signed a managed record.
func (k *Keys) VerifyManaged(signed string) (seal.ManagedRecord, error) {
	return seal.VerifyManagedRecord(signed, k.configured)
}

// endorsements returns the valid endorsements, and for each whether the signing key made it.
func (k *Keys) endorsements(ctx context.Context) (map[seal.Endorsement]bool, error) {
	stored, err := k.store.Endorsements(ctx)
	own := map[seal.Endorsement]bool{}
	for _, signed := range stored {
		if e, by, err := seal.VerifyEndorsement(signed, k.configured); err == nil {
			own[e] = own[e] || by == k.Signing.ID()
		}
	}
	return own, err
}

var errKeyUnknown = errors.New("the signing key is neither configured nor endorsed")

// keysFor returns the keys with which to verify s, or errKeyUnknown.
func (k *Keys) keysFor(ctx context.Context, s seal.Sealed) (none seal.TrustedKeys, err error) {
	if k.configured.Has(s.KeyID) {
		return k.configured, nil
	}
	endorsed, err := k.endorsements(ctx)
	if err != nil {
		return none, err
	}
	for e := range endorsed {
		key, err := seal.ParsePublicKey(e.Key)
		if err != nil || key.ID() != s.KeyID || s.Version > e.Through {
			continue
		}
		history, err := k.historyHash(ctx, e.Through, s)
		if err != nil {
			return none, err
		}
		if history == e.History {
			return seal.Trust(key)
		}
	}
	return none, errKeyUnknown
}

// historyHash returns one hash that covers all versions numbered at most through. If member is not
// the zero value, it must be among those versions, or the result is "".
func (k *Keys) historyHash(ctx context.Context, through uint64, member seal.Sealed) (string, error) {
	h, found := blake3.New(), member.Version == 0
	for page := (model.Page{After: strconv.FormatUint(through+1, 10), Limit: model.MaxPage}); page.After != ""; {
		rows, err := k.store.History(ctx, page)
		if err != nil {
			return "", err
		}
		for _, row := range rows {
			fmt.Fprintln(h, row.Version, row.ContentHash)
			found = found || row.Version == member.Version && row.ContentHash == member.ContentHash
		}
		page.After = model.NewListing(rows, page, model.VersionKey).Next
	}
	if !found {
		return "", nil
	}
	return fmt.Sprintf("%x", h.Sum(nil)), nil
}

// Endorse signs an endorsement of each other configured key, and of the keys that those endorsed.
// Their versions then remain usable after the keys are removed from the configuration.
func (k *Keys) Endorse(ctx context.Context, live *model.SnapshotRow) error {
	others := k.configured.Keys()[1:]
	if len(others) == 0 || live == nil {
		return nil
	}
	endorsed, err := k.endorsements(ctx)
	if err != nil {
		return err
	}
	for e := range endorsed {
		others = slices.DeleteFunc(others, func(key seal.PublicKey) bool { return key.String() == e.Key && key.ID() != live.KeyID })
	}
	for _, key := range others {
		newest, err := k.store.History(ctx, model.Page{Limit: 1})
		if err != nil || len(newest) == 0 {
			return err
		}
		e := seal.Endorsement{Key: key.String(), Through: newest[0].Version}
		if e.History, err = k.historyHash(ctx, e.Through, seal.Sealed{}); err != nil {
			return err
		}
		endorsed[e] = false
	}
	for e, own := range endorsed {
		if own {
			continue
		}
		signed, err := seal.Endorse(k.Signing, e)
		if err == nil {
			err = k.store.AddEndorsement(ctx, signed)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// CheckTrusted checks that nodes trust the signing key, so that a wrong key does not use up a
// version number.
func (k *Keys) CheckTrusted() error {
	for _, id := range k.Trusted.IDs() {
		if id == k.Signing.ID() {
			return nil
		}
	}
	return fmt.Errorf("%w: the signing key is %s, but this control plane's GUARDYN_CONFIG_PUBLIC_KEYS has %v",
		model.ErrKeyMismatch, k.Signing.ID(), k.Trusted.IDs())
}

// Refused wraps an error from verifying this process's own signature. Key and signature failures
// match ErrKeyMismatch.
func (k *Keys) Refused(err error) error {
	var refusal *seal.Refusal
	if errors.As(err, &refusal) {
		switch refusal.Code {
		case seal.CodeKeyUntrusted, seal.CodeSignatureMalformed, seal.CodeSignatureInvalid, seal.CodeActivationInvalid:
			return fmt.Errorf("%w: %w", model.ErrKeyMismatch, err)
		}
	}
	if err != nil {
		return fmt.Errorf("verifying the signed snapshot: %w", err)
	}
	return nil
}
