package model

import (
	"cmp"
	"slices"
	"strings"
)

// Holders lists everyone who may be using a credential: its user, and those who have seen its secret or
// that of an earlier credential in its chain. The lists are email addresses, sorted and separated by
// spaces, so that the type is comparable.
type Holders struct {
	User    string `json:"user"`
	Issuers string `json:"issuers,omitempty"`
	// Operators are the issuers who acted as operators.
	Operators string `json:"operators,omitempty"`
}

// Shared returns a person who may be using both credentials, or "". An operator who merely issued both
// does not count: without the console, every token descends from the first operator's.
func (h Holders) Shared(other Holders) string {
	for _, pair := range [][2]Holders{{h, other}, {other, h}} {
		everyone := pair[1].All()
		for _, person := range strings.Fields(pair[0].User + " " + pair[0].Issuers) {
			if slices.Contains(everyone, person) {
				return person
			}
		}
	}
	return ""
}

// Within reports whether both credentials are of one user, and every admin who may be using h's may be
// using other's too.
func (h Holders) Within(other Holders) bool {
	isOutsider := func(admin string) bool { return !slices.Contains(other.All(), admin) }
	return h.User == other.User && !slices.ContainsFunc(strings.Fields(h.Issuers), isOutsider)
}

// All returns the user and the issuers.
func (h Holders) All() []string { return strings.Fields(h.User + " " + h.Issuers + " " + h.Operators) }

// HoldersOfActor returns the holders that a name in the audit log shows.
func HoldersOfActor(actor string) Holders {
	words := strings.Fields(strings.TrimSuffix(actor, ")"))
	addresses := slices.DeleteFunc(words, func(word string) bool { return !strings.Contains(word, "@") })
	if len(addresses) == 0 {
		return Holders{}
	}
	return Holders{User: addresses[0], Issuers: strings.Join(addresses[1:], " ")}
}

// Source is what the store knows about the credential of a principal, besides its rights.
type Source struct {
	// Session is the hash of a session, and Login the ID of a personal session's login.
	Session [32]byte
	Login   string
	// Issuers and Operators are those of Holders.
	Issuers, Operators string
	// ReviewRequired is the setting of the principal's workspace, and ReviewExempt that of its token.
	ReviewRequired, ReviewExempt bool
}

// HoldersOf returns the holders of p's credential.
func HoldersOf(p Principal) Holders {
	return Holders{User: p.Email, Issuers: p.Source.Issuers, Operators: p.Source.Operators}
}

// ReviewRequired reports whether p's workspace requires a second person for its changes.
func ReviewRequired(p Principal) bool { return p.Source.ReviewRequired }

// Origin records where a token, a link or a login came from.
type Origin struct {
	// Parent is the ID of the token or login that issued it. It is empty after single sign-on.
	Parent string
	Issuer string // an email address
	Holders
}

// OriginFrom returns the origin of a credential that p issues for the user with this address. p is not
// among its holders, unless it is p's own.
func OriginFrom(p Principal, email string) Origin {
	o := Origin{Parent: cmp.Or(p.TokenID, p.Source.Login), Issuer: p.Email, Holders: Holders{User: email}}
	if email == p.Email {
		o.Holders = HoldersOf(p)
	}
	return o
}

// SharedOriginFrom is like OriginFrom for a credential that also counts as all the holders of p's.
func SharedOriginFrom(p Principal, email string) Origin {
	o := OriginFrom(p, email)
	issuers, operators := p.Source.Issuers+" "+p.Email, p.Source.Operators
	if p.Operator {
		issuers, operators = p.Source.Issuers, operators+" "+p.Email
	}
	o.Issuers, o.Operators = addressesExcept(issuers, email), addressesExcept(operators, email)
	return o
}

func addressesExcept(list, email string) string {
	addresses := slices.Compact(slices.Sorted(strings.FieldsSeq(list)))
	return strings.Join(slices.DeleteFunc(addresses, func(a string) bool { return a == email }), " ")
}

// EntryHolders gives access to the holders of the credential that made a new audit entry. The store
// records them for the entries that edit a zone.
func EntryHolders(a *AuditEntry) *Holders { return &a.holders }
