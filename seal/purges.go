package seal

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone"
)

const purgesPrefix = "guardyn-purges-v1\n"

// Size limits for a purge statement.
const (
	// MaxPurges limits the purges in one statement, and MaxPurgesBytes the total size of their
	// values. A statement can always hold one purge, regardless of size.
	MaxPurges      = 1000
	MaxPurgesBytes = 512 << 10
	// MaxPurgeStatement is the maximum size in bytes of an encoded statement. It allows for JSON
	// escaping, which can double a tag's size, and for base64.
	MaxPurgeStatement = 4 << 20
)

// PurgeMark is the position in the purge log just after the purge with this sequence number and ID.
// The zero value is the start of the log. A database restore can reuse sequence numbers but not
// IDs, so marks from lost history are detectable.
type PurgeMark struct {
	Sequence uint64 `json:"sequence"`
	ID       string `json:"id"` // UUID; empty at the start of the log
}

// String returns "SEQUENCE:ID", or "0" for the start of the log.
func (m PurgeMark) String() string {
	if m.Sequence == 0 {
		return "0"
	}
	return strconv.FormatUint(m.Sequence, 10) + ":" + m.ID
}

// ParsePurgeMark parses the output of PurgeMark.String.
func ParsePurgeMark(s string) (PurgeMark, error) {
	number, id, _ := strings.Cut(s, ":")
	n, err := strconv.ParseUint(number, 10, 64)
	m := PurgeMark{n, id}
	if err != nil || m.String() != s || m.Validate() != nil {
		return PurgeMark{}, fmt.Errorf("invalid purge log position %s: expected 0 or NUMBER:UUID", safetext.Quote(s))
	}
	return m, nil
}

// Validate checks that m is well formed.
func (m PurgeMark) Validate() error {
	if m.Sequence == 0 && m.ID == "" {
		return nil
	}
	if m.Sequence == 0 || m.Sequence > math.MaxInt64 || !uuid(m.ID) {
		return fmt.Errorf("invalid purge log position %d %s: expected 0, or a sequence number with a lower-case UUID",
			m.Sequence, safetext.Quote(m.ID))
	}
	return nil
}

// PurgeStatement lists every purge between the log positions After and To.
type PurgeStatement struct {
	Platform string `json:"platform"` // UUID
	Epoch    uint64 `json:"epoch"`
	// After is the position that the node requested, or nil if it had none.
	After *PurgeMark `json:"after"`
	// Floor instructs the node to invalidate its whole cache, because After is nil, unknown or no
	// longer retained. Purges is then empty.
	Floor bool      `json:"floor"`
	To    PurgeMark `json:"to"`
	// More reports whether further purges follow To.
	More     bool         `json:"more"`
	Purges   []zone.Purge `json:"purges"`
	IssuedAt time.Time    `json:"issued_at"` // UTC
}

func (p *PurgeStatement) validate() error {
	errs := []error{
		shape("platform", p.Platform, uuid(p.Platform), "a UUID in lower case"),
		counter("epoch", p.Epoch, 1), counter("to", p.To.Sequence, 0), p.To.Validate(), issued(p.IssuedAt), p.validateRange(),
	}
	if p.After != nil {
		errs = append(errs, counter("after", p.After.Sequence, 0), p.After.Validate())
	}
	if len(p.Purges) > MaxPurges {
		errs = append(errs, fmt.Errorf("statement has %d purges, the limit is %d", len(p.Purges), MaxPurges))
		return joined(errs...)
	}
	for i, one := range p.Purges {
		if err := validatePurge(one); err != nil {
			errs = append(errs, fmt.Errorf("purge %d: %w", i+1, err))
		}
	}
	return joined(errs...)
}

// validateRange checks that Purges covers the range from After to To in order and without gaps.
func (p *PurgeStatement) validateRange() error {
	if p.Floor {
		if len(p.Purges) > 0 {
			return errors.New("the purge list must be empty when \"floor\" (clear the whole cache) is set")
		}
		return nil
	}
	if p.After == nil {
		return errors.New("the starting position is missing: \"after\" is required unless \"floor\" is set")
	}
	for i, one := range p.Purges {
		if want := p.After.Sequence + uint64(i) + 1; one.Sequence != want {
			return fmt.Errorf("purge %d has sequence number %d, expected %d", i+1, one.Sequence, want)
		}
	}
	if want := p.After.Sequence + uint64(len(p.Purges)); p.To.Sequence != want {
		return fmt.Errorf("the listed purges end at sequence number %d, but the declared end is %d", want, p.To.Sequence)
	}
	if len(p.Purges) == 0 && (p.To != *p.After || p.More) {
		return errors.New("an empty purge list must not change the position in the purge log or report that more purges follow")
	}
	return nil
}

// validatePurge checks a purge's basic limits. It accepts unknown kinds for forward compatibility.
func validatePurge(p zone.Purge) error {
	var kind, values error
	if n := len(p.Kind); n < 1 || n > 32 {
		kind = fmt.Errorf("kind must be 1 to 32 bytes long, got %d", n)
	}
	if n := len(p.Values); n > zone.MaxPurgeValues {
		values = fmt.Errorf("the purge has %d values, the limit is %d", n, zone.MaxPurgeValues)
	}
	at := issued(p.At)
	if at != nil {
		at = errors.New("time is missing or not in UTC")
	}
	return joined(shape("zone", p.Zone.String(), !p.Zone.IsZero(), "the name of a zone"), kind, values, at)
}

// SignPurges signs a purge statement. The result has the same format as a [SignedActivation], with
// the signature prefix "guardyn-purges-v1\n".
func SignPurges(k SigningKey, p PurgeStatement) (string, error) {
	p.IssuedAt = p.IssuedAt.UTC().Round(0)
	if p.Purges == nil {
		p.Purges = []zone.Purge{}
	}
	if err := p.validate(); err != nil {
		return "", fmt.Errorf("purges: %w", err)
	}
	s, err := signStatement(k, purgesPrefix, &p)
	if err == nil && len(s) > MaxPurgeStatement {
		err = fmt.Errorf("statement has %d bytes, the limit is %d", len(s), MaxPurgeStatement)
	}
	if err != nil {
		return "", fmt.Errorf("purges: %w", err)
	}
	return s, nil
}

// VerifyPurges checks that a trusted key signed s for the requested position after, which may be
// nil. The caller must compare the platform and epoch with its own. Any error is a *Refusal with
// code purges_invalid.
func VerifyPurges(s string, t TrustedKeys, after *PurgeMark) (PurgeStatement, error) {
	var p PurgeStatement
	_, err := openStatementOf(MaxPurgeStatement, s, purgesPrefix, t.keys, &p)
	if err == nil {
		err = p.validate()
	}
	if err == nil && ((after == nil) != (p.After == nil) || after != nil && *after != *p.After) {
		err = errors.New("the starting position in the purge log does not match the request")
	}
	if err != nil {
		return PurgeStatement{}, refuse(CodePurgesInvalid, "invalid purge statement: %v", err)
	}
	return p, nil
}
