package model

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// The parts of TokenEdit and TokenPublish that a token with RecordLimits has. An operation that
// admits them must call MayChangeRecord for each record that it changes. It must refuse any other
// change if LimitsRecords is true, and must not publish edits that others have saved.
//
// A stored scope has these actions in place of TokenEdit and TokenPublish, with the limits appended
// to TokenEditRecords as a URL query. The right and its limits are thus one value. A release or a
// store that does not understand it can only drop the right.
const (
	TokenEditRecords    TokenAction = "edit-records"
	TokenPublishRecords TokenAction = "publish-records"
)

// maxRecordLimits limits the name patterns, and separately the types, of one token.
const maxRecordLimits = 100

// RecordLimits restricts the records that a token can change. An empty list matches everything.
type RecordLimits struct {
	// Names holds patterns for full record names. One label can be *, which matches one or more
	// labels.
	Names []string `json:"names,omitempty"`
	Types []string `json:"types,omitempty"`
}

// IsZero reports whether l restricts nothing.
func (l RecordLimits) IsZero() bool { return len(l.Names) == 0 && len(l.Types) == 0 }

// Includes reports whether l matches every record that other does.
func (l RecordLimits) Includes(other RecordLimits) bool {
	includes := func(have, want []string, match func(have, want string) bool) bool {
		outside := func(w string) bool { return !slices.ContainsFunc(have, func(h string) bool { return match(h, w) }) }
		return len(have) == 0 || len(want) > 0 && !slices.ContainsFunc(want, outside)
	}
	return includes(l.Names, other.Names, matchName) && includes(l.Types, other.Types, strings.EqualFold)
}

// Matches reports whether l includes a record set.
func (l RecordLimits) Matches(name zone.Name, t zone.RRType) bool {
	return l.Includes(RecordLimits{Names: []string{name.String()}, Types: []string{t.String()}})
}

// matchName reports whether a pattern matches a name, or everything that another pattern does.
// Normalised names escape any dot inside a label as \046, so comparing text is exact.
func matchName(pattern, name string) bool {
	prefix, suffix, wild := strings.Cut(pattern, "*")
	if !wild {
		return name == pattern
	}
	return len(name) > len(prefix)+len(suffix) && strings.HasPrefix(name, prefix) && strings.HasSuffix(name, suffix)
}

// LimitScope returns s with its edit and publish actions restricted by l, which it validates.
func LimitScope(s *TokenScope, l RecordLimits) (*TokenScope, error) {
	if l.IsZero() {
		return s, nil
	}
	invalid := func(format string, a ...any) error { return Malformed("", "scope", "scope_invalid", format, a...) }
	other := func(a TokenAction) bool { return a != TokenRead && a != TokenEdit && a != TokenPublish }
	if !slices.Contains(s.Actions, TokenEdit) || slices.ContainsFunc(s.Actions, other) {
		return nil, invalid("a token that is limited to records needs the action edit, and can also have only read and publish")
	}
	if max(len(l.Names), len(l.Types)) > maxRecordLimits {
		return nil, invalid("a token can have at most %d record names and %[1]d record types", maxRecordLimits)
	}
	l, err := l.Normalize(s.Zones)
	if err != nil {
		return nil, invalid("%v", err)
	}
	query := url.Values{"name": l.Names, "type": l.Types}
	out := &TokenScope{Zones: s.Zones, Actions: []TokenAction{TokenRead, TokenEditRecords + TokenAction("?"+query.Encode())}}
	if slices.Contains(s.Actions, TokenPublish) {
		out.Actions = append(out.Actions, TokenPublishRecords)
	}
	return out, nil
}

// Normalize returns l in normal form. Unless zones is empty, each pattern must match a name in one of them.
func (l RecordLimits) Normalize(zones []string) (out RecordLimits, err error) {
	for _, text := range l.Names {
		pattern, err := parseNamePattern(text, zones)
		if err != nil {
			return out, fmt.Errorf("record name %.300q: %w", text, err)
		}
		out.Names = append(out.Names, pattern)
	}
	for _, text := range l.Types {
		t, err := zone.ParseRRType(text)
		if err != nil {
			return out, err
		}
		out.Types = append(out.Types, t.String())
	}
	slices.Sort(out.Names)
	slices.Sort(out.Types)
	return RecordLimits{Names: slices.Compact(out.Names), Types: slices.Compact(out.Types)}, nil
}

// parseNamePattern normalises a pattern. It rejects one that matches nothing in zones, which is
// usually a relative name.
func parseNamePattern(text string, zones []string) (string, error) {
	if text == "*" {
		return text, nil
	}
	name, err := zone.ParseOwner(text)
	if err != nil {
		return "", err
	}
	pattern := name.String()
	_, suffix, wild := strings.Cut(pattern, "*")
	if wild && (strings.Contains(suffix, "*") || !slices.Contains(strings.Split(pattern, "."), "*")) {
		return "", errors.New("use * at most once and as a whole label, as in _acme-challenge.*")
	}
	reaches := func(text string) bool {
		apex, err := zone.ParseName(text)
		return err != nil || name.Under(apex) || wild && strings.HasSuffix("."+apex.String(), suffix)
	}
	if len(zones) > 0 && !slices.ContainsFunc(zones, reaches) || !strings.Contains(pattern, ".") {
		return "", errors.New("it matches nothing in the permitted zones; write the full name, including the zone")
	}
	return pattern, nil
}

// SplitScope is the inverse of LimitScope. The result is for display and for comparing scopes: it
// has the unrestricted actions.
func SplitScope(s *TokenScope) (*TokenScope, RecordLimits) {
	l, ok := recordGrant(s)
	if !ok {
		return s, RecordLimits{}
	}
	out := &TokenScope{Zones: s.Zones, Actions: []TokenAction{TokenEdit}}
	if slices.Contains(s.Actions, TokenPublishRecords) {
		out.Actions = append(out.Actions, TokenPublish)
	}
	return out, l
}

// recordGrant returns the limits within which s has TokenEditRecords. It ignores an action with a
// limit that this release does not know.
func recordGrant(s *TokenScope) (RecordLimits, bool) {
	if s == nil {
		return RecordLimits{}, false
	}
	for _, a := range s.Actions {
		if text, ok := strings.CutPrefix(string(a), string(TokenEditRecords)+"?"); ok {
			query, err := url.ParseQuery(text)
			l := RecordLimits{Names: query["name"], Types: query["type"]}
			query.Del("name")
			query.Del("type")
			return l, err == nil && len(query) == 0 && !l.IsZero()
		}
	}
	return RecordLimits{}, false
}

// LimitsRecords reports whether p can change only some records, and nothing else in a zone.
func LimitsRecords(p Principal) bool {
	return p.Scope != nil && slices.ContainsFunc(p.Scope.Actions, func(a TokenAction) bool {
		return a == TokenPublishRecords || strings.HasPrefix(string(a), string(TokenEditRecords))
	})
}

// MayChangeRecord returns ErrOutOfScope if the record limits of p exclude a name and type. It does
// not check the role, the actions or the zone.
func MayChangeRecord(p Principal, name zone.Name, t zone.RRType) error {
	if !LimitsRecords(p) {
		return nil
	}
	if l, ok := recordGrant(p.Scope); ok && l.Matches(name, t) {
		return nil
	}
	return fmt.Errorf("changing record %s %s is %w", name, t, ErrOutOfScope)
}
