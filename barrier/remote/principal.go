package remote

import (
	"errors"
	"net/http"

	"github.com/guardyn-edge/guardyn/barrier"
)

// Principal is an authenticated caller and its roles. Roles combine, so a process can be both a
// member and a coordinator. The zero Principal is authenticated but has no permissions.
type Principal struct {
	// Member is the only member ID that the caller may act as.
	Member barrier.MemberID

	// Coordinator allows the caller to hold the lease, decide, propose, change the roster and read
	// all state.
	Coordinator bool

	// Operator is a person's name, of at most barrier.MaxNameBytes bytes. The operator's proposals,
	// aborts and reverts are recorded under this name, and requests cannot override it.
	Operator string
}

// Authorizer identifies the caller from a request's headers or client certificate. It must not read
// the body and must be safe for concurrent use. An error rejects the request, with 503 if it wraps
// ErrUnavailable and with 401 otherwise.
type Authorizer func(*http.Request) (Principal, error)

// ErrUnavailable is returned by an Authorizer that temporarily cannot check credentials. A Client
// returns it for the Handler's 503 response, which means that the call had no effect.
var ErrUnavailable = errors.New("temporarily unavailable")

var (
	// ErrUnauthenticated means that the client's credentials were rejected. The call had no effect.
	ErrUnauthenticated = errors.New("invalid credentials")

	// ErrForbidden means that the client's credentials do not allow the call. The call had no
	// effect.
	ErrForbidden = errors.New("permission denied")
)

// rights is a bit set of roles.
type rights uint8

const (
	member rights = 1 << iota
	coordinator
	operator
)

// rights returns p's roles.
func (p Principal) rights() rights {
	var r rights
	if p.Member != "" {
		r |= member
	}
	if p.Coordinator {
		r |= coordinator
	}
	if p.Operator != "" {
		r |= operator
	}
	return r
}

// is reports whether p has any of the roles in may.
func (p Principal) is(may rights) bool { return p.rights()&may != 0 }

// speaksFor returns an error unless p is member m.
func (p Principal) speaksFor(m barrier.MemberID) error {
	if p.Member == "" || m != p.Member {
		return forbidden("the credentials do not belong to that member")
	}
	return nil
}

// authority checks that p may use the given authority, and defaults an empty one to p's operator
// name. A token requires the coordinator role, and member and operator names must match p. Every
// part of a mixed authority is checked, although the store rejects it anyway.
func (p Principal) authority(by barrier.Authority) (barrier.Authority, error) {
	if by == (barrier.Authority{}) {
		by.Operator = p.Operator
	}
	if by.Member != "" || by.Boot != "" {
		if err := p.speaksFor(by.Member); err != nil {
			return by, err
		}
	}
	switch {
	case by.Token != 0 && !p.Coordinator:
		return by, forbidden("coordinator credentials are required")
	case by.Operator != "" && p.Operator == "":
		return by, forbidden("operator credentials are required")
	case by.Operator != "" && by.Operator != p.Operator:
		return by, forbidden("the operator name does not match the credentials")
	}
	return by, nil
}
