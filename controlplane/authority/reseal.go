package authority

import (
	"context"
	"strings"
	"time"

	"filippo.io/age/armor"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxSealed limits an encrypted key, in bytes.
const maxSealed = 1500

// Sealed returns the states of all zones, and the recipient that their secrets should be encrypted
// to (operator).
func (s *DNSSEC) Sealed(ctx context.Context, p model.Principal) (rows []zonedns.Row, recipient string, err error) {
	if err := model.RequireOperator(p); err != nil {
		return nil, "", err
	}
	rows, err = s.states.store.OfWorkspace(ctx, "")
	if err != nil || len(rows) == 0 {
		return nil, "", err
	}
	to, err := s.states.Recipient(ctx)
	if err != nil {
		return nil, "", err
	}
	return rows, to.String(), nil
}

// Reseal replaces encrypted secrets of a zone, which replacements lists by their current form
// (operator). The control plane cannot check them, but a running node keeps a key that it cannot
// decrypt again, and reports that.
func (s *DNSSEC) Reseal(ctx context.Context, p model.Principal, name string, replacements map[string]string) (r zonedns.Row, _ error) {
	if err := model.RequireOperator(p); err != nil {
		return r, err
	}
	apex, err := zone.ParseName(name)
	if err != nil {
		return r, model.ErrNotFound
	}
	for _, sealed := range replacements {
		if len(sealed) > maxSealed || !strings.HasPrefix(sealed, armor.Header) {
			return r, model.Malformed(apex.String(), "", "malformed", "each secret must be an armoured age file of at most %d bytes", maxSealed)
		}
	}
	return s.states.update(ctx, apex, zonedns.MaxSize, func(r *zonedns.Row, now time.Time) error {
		replaced := 0
		for sealed := range r.SealedSecrets() {
			if next, ok := replacements[*sealed]; ok {
				*sealed = next
				replaced++
			}
		}
		if r.Mark(now); replaced != len(replacements) {
			return model.Malformed(apex.String(), "", "secret_changed", "the zone's keys have changed meanwhile; run the command again")
		}
		return nil
	}, s.audit.Entry(p, "", "dnssec.reseal", apex.String()))
}
