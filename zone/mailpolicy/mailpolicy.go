// Package mailpolicy finds and validates a zone's SPF, DKIM and DMARC records, and reports what a change
// does to them. These share the TXT type with other data, so a name can lose its policy and still have
// an answer.
package mailpolicy

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonelookup"
)

// Kinds of policy.
const (
	spfPolicy   = "SPF policy"
	dmarcPolicy = "DMARC policy"
	dkimKey     = "DKIM key"
)

var (
	spfStart   = regexp.MustCompile(`(?i)^v=spf1( |$)`)
	dmarcStart = regexp.MustCompile(`(?i)^v[ \t]*=[ \t]*DMARC1[ \t]*(;|$)`)
	dkimStart  = regexp.MustCompile(`(?i)^\s*v\s*=\s*DKIM1\b`)
	dkimKeyTag = regexp.MustCompile(`(^|;)\s*p\s*=`)
)

// Of returns the kind of policy that the normalised record r holds, such as "SPF policy", or "".
func Of(r zone.Record) string {
	if r.Type != zone.TypeTXT {
		return ""
	}
	switch text := textOf(r); {
	case spfStart.MatchString(text):
		return spfPolicy
	case dmarcStart.MatchString(text):
		return dmarcPolicy
	case dkimStart.MatchString(text):
		return dkimKey
	case strings.Contains(r.Name.String(), "._domainkey.") && dkimKeyTag.MatchString(text):
		return dkimKey // its version tag is optional (RFC 6376 §3.6.1)
	}
	return ""
}

// escape matches an escaped byte in normalised content.
var escape = regexp.MustCompile(`\\(\d{3}|.)`)

// textOf returns the bytes that a receiver reads from a normalised TXT record. It joins the strings
// without a separator (RFC 7208 §3.3, RFC 6376 §3.6.2.2).
func textOf(r zone.Record) string {
	content := r.JoinStrings().Content
	if !strings.Contains(content, `\`) {
		return content
	}
	return escape.ReplaceAllStringFunc(content, func(escaped string) string {
		code, err := strconv.ParseUint(escaped[1:], 10, 8)
		if err != nil {
			return escaped[1:]
		}
		return string([]byte{byte(code)})
	})
}

// Severity says what receivers make of a Fault.
type Severity int

// Severities.
const (
	// Unusable means that receivers discard the policy, or end their check with an error.
	Unusable Severity = iota
	// MissingTarget is like Unusable, for an SPF policy that refers to a name without one.
	MissingTarget
	// Ignored means that receivers skip the faulty part, and apply the rest.
	Ignored
)

// Fault is a mistake in a policy.
type Fault struct {
	Severity   Severity
	Cause, Fix string
}

func (f *Fault) String() string { return f.Cause + "; " + f.Fix }

// invalidates reports whether there is a fault, and it makes the policy invalid.
func (f *Fault) invalidates() bool { return f != nil && f.Severity != Ignored }

func unusable(cause, fix string) *Fault { return &Fault{Unusable, cause, fix} }

// quote prepares a part of a record for a message.
func quote(s string) string { return fmt.Sprintf("%+.60q", s) }

// Checker validates the policies of one zone. It makes no DNS query.
type Checker struct {
	Names *zonelookup.Index
	// Elsewhere, if not nil, reports whether another zone answers for a name below the apex.
	Elsewhere func(zone.Name) bool
}

// Check returns the first fault of the policy in the normalised record r, or nil.
func (c Checker) Check(r zone.Record) *Fault {
	switch Of(r) {
	case spfPolicy:
		check := spfCheck{Checker: c}
		return check.policy(textOf(r), zone.Name{})
	case dkimKey:
		return checkDKIM(textOf(r))
	case dmarcPolicy:
		return checkDMARC(r.Name, textOf(r))
	}
	return nil
}
