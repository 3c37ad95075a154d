package model

import "github.com/guardyn-edge/guardyn/internal/text/shortid"

// Credential identifies the token or console session with which a user made an edit. The edits that
// releases up to 0.9.0 stored have only the user.
type Credential struct {
	User  string `json:"user"` // an email address
	Token string `json:"token,omitempty"`
	// Session marks a console session. It has a token only if the user signed in with one.
	Session bool `json:"session,omitzero"`
	Scoped  bool `json:"scoped,omitzero"`
}

// CredentialOf returns the credential that p has presented.
func CredentialOf(p Principal) Credential {
	return Credential{User: p.Email, Token: p.TokenID, Session: p.Source.Session != [32]byte{}, Scoped: p.Scope != nil}
}

// OnlyUser reports whether nothing but the user of c is known.
func (c Credential) OnlyUser() bool { return c.Token == "" && !c.Session }

// IsColleagueOf reports whether the holders of two credentials may not know of each other's edits. That
// includes two tokens of one user, because a pipeline's token usually belongs to an operator.
func (c Credential) IsColleagueOf(other Credential) bool {
	switch {
	case c.User != other.User:
		return true
	case c.OnlyUser(), other.OnlyUser(), c.Token == other.Token:
		return false
	case c.Scoped, other.Scoped:
		return true
	}
	// A person moves between the console and the CLI.
	return !c.Session && !other.Session
}

// NameFor returns what to call c's holder in a message for reader.
func (c Credential) NameFor(reader Credential) string {
	switch {
	case c.User != reader.User, c.OnlyUser():
		return c.User
	case c.Session:
		return c.User + " (console)"
	}
	return c.User + " (token " + shortid.Of(c.Token) + ")"
}

// EntryCredential gives access to the credential that made a new audit entry. The store records it for
// the entries that edit a zone.
func EntryCredential(a *AuditEntry) *Credential { return &a.credential }
