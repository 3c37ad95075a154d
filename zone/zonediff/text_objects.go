package zonediff

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/textproto"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// This file words the objects other than records, sites and pools.

const anotherKey = "another private key"

func objectWords(e Edit) string {
	switch kind, name := e.Object.Kind, e.Path[0]; {
	case kind == Settings && e.Row != nil:
		return settingWords(e)
	case kind == TLSHost:
		return certificateWords(e)
	case kind == Ceilings:
		before, after := Both[zone.Ceilings](e)
		f := e.effective(before.Effective(), after.Effective()).fieldAt(e.Path)
		return ifDifferent(f.label, f.before, f.after)
	case kind == List && name == "items":
		added, removed := e.Members()
		return memberWords("", added, removed)
	case kind == CachePolicy && name == "status_ttl":
		f := e.fieldAt(e.Path)
		return transition("ttl of status "+e.Path[1], f.before, f.after)
	case kind == Function && name == "module":
		return cmp.Or(ifDifferent("module", moduleSize(e.Before), moduleSize(e.After)), "another module of the same size")
	case kind == Function && name == "environment": // users often put credentials there
		return "variable " + e.Path[1] + " " + e.verb()
	case kind == Function && name == "secrets":
		return "secret " + e.Path[1] + " " + e.verb()
	}
	return e.fieldAt(e.Path).String()
}

// settingWords shows the values as gdn settings set accepts them. Package zone has that syntax.
func settingWords(e Edit) string {
	// A field such as soa.zero_ttl is only a way to store a value of soa.ttl.
	label := strings.Replace(e.Row.PlanLabel(), "soa zero ", "soa ", 1)
	if isEntry := e.Row.Entry != ""; isEntry {
		label = strings.TrimSuffix(label, "s") + " " + e.Path[1]
	}
	for _, c := range zone.SettingsDiff(Both[zone.Settings](e)) {
		if c.Label == label {
			return transition(label, c.Old, c.New)
		}
	}
	return ""
}

func rulePhrases(e Edit) (phrases []Phrase) {
	before, after := as[zone.Rule](e.Before), as[zone.Rule](e.After)
	switch {
	case e.Moved:
		return e.say("", fmt.Sprintf("moved %s from position %d to %d", ruleName(after), e.From+1, e.To+1))
	case e.Before == nil, e.After == nil:
		rule := either(e.Before, e.After).(zone.Rule)
		return e.say("", e.verbFor(rule.Enabled)+" "+ruleName(rule))
	}
	hasCredential := setsCredential(before) || setsCredential(after)
	for _, part := range fieldEdits(e, before, after) {
		name := part.Path[len(part.Path)-1]
		f := part.fieldAt([]string{name})
		f.secret = f.secret || (hasCredential && strings.HasPrefix(name, "value"))
		phrases = append(phrases, Phrase{e, "rule " + e.Path[0], f.shortened()})
	}
	return phrases
}

// verbFor returns "added" or "removed" for a rule or origin, followed by "disabled" if it is.
func (e Edit) verbFor(enabled *bool) string {
	if enabled != nil && !*enabled {
		return e.verb() + " disabled"
	}
	return e.verb()
}

func setsCredential(r zone.Rule) bool {
	return credential.Header(textproto.CanonicalMIMEHeaderKey(r.Parameters.Name))
}

func ruleName(r zone.Rule) string {
	if r.Description != "" {
		return "“" + safetext.Shorten(r.Description, shownBytes) + "”"
	}
	return string(r.Action) + " if " + safetext.Shorten(r.Expression, shownBytes)
}

func certificateWords(e Edit) string {
	before, after := Both[zone.TLSHost](e)
	was, now := Certificate(e.Object, before), Certificate(e.Object, after)
	switch name := e.Path[0]; {
	case (before.Managed || after.Managed) && was != now:
		return was + " → " + now
	case name == "certificate" && was != now:
		return was + " →" + until(after.Certificate)
	case name == "certificate":
		return "another certificate" + until(after.Certificate)
	case name == "sealed_key":
		return anotherKey
	case name == "challenge": // the one that is used is the same
		return ""
	}
	return e.fieldAt(e.Path).String()
}

// Certificate describes h, the value of the TLS host o, as in "certificate until 2030-01-31".
func Certificate(o Object, h zone.TLSHost) string {
	if !h.Managed {
		return "certificate" + until(h.Certificate)
	}
	text := "managed certificate (" + h.ChallengeFor(kinds.HostKey(o.Name)) + ")"
	if h.Certificate != "" {
		text += " with a fallback" + until(h.Certificate)
	}
	return text
}

// until returns the expiry date of the first certificate after a space, or "" for a digest.
func until(chain string) string {
	if _, _, isDigest := parseDigest(chain); isDigest {
		return ""
	}
	if block, _ := pem.Decode([]byte(chain)); block != nil {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			return " until " + c.NotAfter.UTC().Format(time.DateOnly)
		}
	}
	return " of an unreadable date"
}

// chainText identifies PEM certificates by a short hash and the expiry of the first.
func chainText(chain string) string {
	if chain == "" {
		return "none"
	}
	if _, sum, isDigest := parseDigest(chain); isDigest {
		return fmt.Sprintf("%.8x", sum)
	}
	return fmt.Sprintf("%.8x%s", sha256.Sum256([]byte(chain)), until(chain))
}

func moduleSize(v Value) string {
	const maxDigest = 100
	module := as[[]byte](v)
	size, _, isDigest := parseDigest(string(module[:min(len(module), maxDigest)]))
	if !isDigest {
		size = len(module)
	}
	return zone.Size(size).String()
}

func parseDigest(text string) (size int, sum []byte, ok bool) {
	_, err := fmt.Sscanf(text, kinds.DigestFormat, &size, &sum)
	return size, sum, err == nil
}
