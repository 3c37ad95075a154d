package document

import (
	"slices"
	"strings"
)

// This file decides whether an MQTT session that omits clean_start is durable.

// defaultCleanStart returns the clean_start of a session that omits it. It is false, unless a durable
// session could strand messages or would contradict another field.
func (v *validator) defaultCleanStart(p place, s wireSession, routes []wireRoute, mode Mode) bool {
	exclusive := value(s.Exclusive, false)
	shares := func(r wireRoute) bool {
		return r.From != nil && r.From.Share != nil && value(r.From.Session, "") == value(s.ID, "")
	}
	if !exclusive && slices.ContainsFunc(routes, shares) {
		// Neither value is safe, so a new document must choose. A stored one keeps its meaning.
		if v.warnings == nil {
			p.member("clean_start").lacks("required for a shared source: %s", sharedSourceAdvice(mode))
		}
		return true
	}
	expiresAtOnce := s.SessionExpiry != nil && *s.SessionExpiry == 0
	// No member could resume the session of another.
	differsByMember := exclusive && mode == Clustered && strings.Contains(value(s.ClientID, ""), Member)
	return expiresAtOnce || differsByMember
}

func sharedSourceAdvice(mode Mode) string {
	const choice = "set clean_start: true, which loses messages at a disconnect, " +
		"or false, which leaves a share of them waiting for a stopped bridge"
	if mode != Clustered {
		return choice
	}
	return "to lose nothing, set exclusive: true and remove from.share; otherwise " + choice
}

// FormerDigest returns the digest that the same text had up to release 0.9.0, when clean_start was true
// by default. A cohort's store can still refer to the text by that digest.
func (d *Document) FormerDigest() Digest { return d.former().Digest() }

// HasDigest reports whether digest is d's Digest or its FormerDigest.
func (d *Document) HasDigest(digest Digest) bool {
	return digest == d.Digest() || digest == d.FormerDigest()
}

// RanAs returns d with the meaning that it had when it ran with the given digest. If that is
// FormerDigest, sessions that omit clean_start get the old default, true.
func (d *Document) RanAs(digest Digest) *Document {
	if digest == d.FormerDigest() {
		return d.former()
	}
	return d
}

// Restored returns the document that an undo to d must run. That is d.RanAs(ranAs), unless a session
// that omits clean_start has since become durable in the running document.
func (d *Document) Restored(ranAs Digest, running *Document) *Document {
	becameDurable := func(s Session) bool {
		_, omitted := d.durableByDefault[s.ID]
		return omitted && s.Durable()
	}
	if slices.ContainsFunc(running.Sessions, becameDurable) {
		return d
	}
	return d.RanAs(ranAs)
}

// MakesDurable compares two documents. It reports whether the change turns a clean session into a
// durable one, and whether it does nothing else.
func MakesDurable(from, to *Document) (makes, only bool) {
	without := *to
	without.Sessions = slices.Clone(to.Sessions)
	for i := range without.Sessions {
		s := &without.Sessions[i]
		if before, exists := from.Session(s.ID); exists && !before.Durable() && s.Durable() {
			s.CleanStart = before.CleanStart
			s.SessionExpiry = before.SessionExpiry
			s.NoLocal = before.NoLocal
			makes = true
		}
	}
	return makes, makes && Same(from, &without)
}

func (d *Document) former() *Document {
	former := *d
	former.Sessions = slices.Clone(d.Sessions)
	for i := range former.Sessions {
		s := &former.Sessions[i]
		if noLocal, omitted := d.durableByDefault[s.ID]; omitted {
			s.CleanStart, s.SessionExpiry = true, 0
			s.NoLocal = value(noLocal, s.defaultNoLocal())
		}
	}
	return &former
}
