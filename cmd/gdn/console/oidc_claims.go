package console

import (
	"fmt"
	"slices"
)

// claims holds the claims of an ID token or a UserInfo response.
type claims map[string]any

// verifiedClaims report whether the address is verified. Entra ID sends only xms_edov.
var verifiedClaims = []string{"email_verified", "xms_edov"}

// isTrue reads a boolean claim, which some providers send as a string.
func (c claims) isTrue(name string) bool {
	s := fmt.Sprint(c[name])
	return s == "true" || s == "1"
}

// deniesEmail reports whether the provider states that the address is not verified.
func (c claims) deniesEmail() bool {
	return slices.ContainsFunc(verifiedClaims, func(name string) bool { return c[name] != nil && !c.isTrue(name) })
}

// email returns the address if it is verified, or if trust is set and the provider does not say.
func (c claims) email(trust bool) (address string, assumed bool) {
	address, _ = c["email"].(string)
	verified := slices.ContainsFunc(verifiedClaims, c.isTrue)
	if address == "" || c.deniesEmail() || !verified && !trust {
		return "", false
	}
	return address, !verified
}

// find returns the claim at a path of names joined by dots, or nil. A name may contain dots itself,
// as URLs and client IDs do.
func (c claims) find(path string) any {
	if v := c[path]; v != nil {
		return v
	}
	for i := range len(path) {
		if inner, ok := c[path[:i]].(map[string]any); ok && path[i] == '.' {
			if v := claims(inner).find(path[i+1:]); v != nil {
				return v
			}
		}
	}
	return nil
}

// omits reports whether the provider has a value for a claim that it did not include: a distributed
// or aggregated claim (Core §5.6.2), or Entra ID's hasgroups.
func (c claims) omits(path string) bool {
	elsewhere, _ := c["_claim_names"].(map[string]any)
	for i := range len(path) + 1 {
		if (i == len(path) || path[i] == '.') && elsewhere[path[:i]] != nil {
			return true
		}
	}
	return path == "groups" && c.isTrue("hasgroups")
}

// claimStrings reads a claim that is a string or a list of strings.
func claimStrings(claim any) (all []string) {
	list, _ := claim.([]any)
	for _, item := range append(list, claim) {
		if s, ok := item.(string); ok {
			all = append(all, s)
		}
	}
	return all
}
