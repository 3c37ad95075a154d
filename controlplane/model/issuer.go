package model

import "cmp"

// Issuer names the admins who have seen a delegated token, and so can act under its user's name.
type Issuer struct {
	// Email is empty if the issuer is unknown.
	Email string `json:"email,omitempty"`
	// First is set if the issuer used a delegated token too. It is the admin who began that chain.
	First string `json:"first,omitempty"`
}

// IssuerOf returns the issuer of p's token, or the zero value if the token is not delegated.
func IssuerOf(p Principal) Issuer {
	if !p.Delegated {
		return Issuer{}
	}
	return Issuer{Email: cmp.Or(p.issuer.Email, "an admin"), First: p.issuer.First}
}

// IssuedBy returns p as the holder of a token that i issued. The zero Issuer changes nothing.
func IssuedBy(p Principal, i Issuer) Principal {
	if i != (Issuer{}) {
		p.Delegated, p.issuer = true, i
	}
	return p
}

// NextIssuer returns the issuer of a delegated token that p creates for the user with this address.
func NextIssuer(p Principal, email string) Issuer {
	before := IssuerOf(p)
	if p.Delegated && email == p.Email {
		return before
	}
	next := Issuer{Email: p.Email}
	if first := cmp.Or(before.First, before.Email); first != p.Email {
		next.First = first
	}
	return next
}

// userActor returns a user's name in the audit log. The store's search by actor depends on this form.
func userActor(p Principal) string {
	switch i := IssuerOf(p); {
	case i.First != "":
		return p.Email + " (token issued by " + i.Email + " via " + i.First + ")"
	case i.Email != "" && i.Email != p.Email:
		return p.Email + " (token issued by " + i.Email + ")"
	}
	return p.Email
}
