package kinds

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
)

// standInHash takes the place of an omitted password hash while the other fields are normalised.
const standInHash = "$2a$04$....................................................."

// account identifies a user of a site, or of one of its prefixes.
type account struct{ prefix, user string }

// mapHashes returns b with each password hash replaced by the result of f. It does not modify b.
func mapHashes(b zone.LoadBalancer, f func(a account, hash string) string) zone.LoadBalancer {
	mapAuth := func(prefix string, in *zone.Auth) *zone.Auth {
		if in == nil {
			return nil
		}
		out := *in
		out.Users = maps.Clone(in.Users)
		for _, user := range slices.Sorted(maps.Keys(in.Users)) {
			out.Users[user] = f(account{prefix, user}, in.Users[user])
		}
		return &out
	}
	b.Auth, b.Paths = mapAuth("", b.Auth), maps.Clone(b.Paths)
	for _, prefix := range slices.Sorted(maps.Keys(b.Paths)) {
		o := b.Paths[prefix]
		o.Auth = mapAuth(prefix, o.Auth)
		b.Paths[prefix] = o
	}
	return b
}

// hashIn returns "" if b has no such account.
func (a account) hashIn(b *zone.LoadBalancer) string {
	auth := b.Auth
	if a.prefix != "" {
		auth = b.Paths[a.prefix].Auth
	}
	if auth == nil {
		return ""
	}
	return auth.Users[a.user]
}

func replaceHash(b zone.LoadBalancer, old, with string) zone.LoadBalancer {
	return mapHashes(b, func(_ account, hash string) string {
		if hash == old {
			return with
		}
		return hash
	})
}

// normalizeBalancer accepts users without a hash, as a viewer exports them. Such a user inherits the
// saved hash.
func normalizeBalancer(b zone.LoadBalancer) (zone.LoadBalancer, error) {
	b, err := replaceHash(b, "", standInHash).Normalize()
	return replaceHash(b, standInHash, ""), err
}

func withoutHashes(b zone.LoadBalancer) zone.LoadBalancer {
	return mapHashes(b, func(account, string) string { return "" })
}

func inheritHashes(b, stored zone.LoadBalancer) zone.LoadBalancer {
	return mapHashes(b, func(a account, hash string) string {
		if hash == "" {
			return a.hashIn(&stored)
		}
		return hash
	})
}

func checkHashes(stored, next zone.LoadBalancer) error {
	var bad []error
	mapHashes(inheritHashes(next, stored), func(a account, hash string) string {
		if hash == "" {
			bad = append(bad, fmt.Errorf("user %q has no saved password; add a hash from gdn site hash-password", a.user))
		}
		return hash
	})
	return errors.Join(bad...)
}

func reviewBalancer(b zone.LoadBalancer, other *zone.LoadBalancer, hide hider) any {
	b = mapHashes(b, func(a account, hash string) string { return hide(other == nil || a.hashIn(other) != hash) })
	return mapCredentials(b, func(h requestHeader, value string) string { return hide(other == nil || h.valueIn(other) != value) })
}

func balancerForViewer(b zone.LoadBalancer) zone.LoadBalancer {
	return withoutCredentials(withoutHashes(b))
}

func inheritBalancer(b, stored zone.LoadBalancer) zone.LoadBalancer {
	return InheritCredentials(inheritHashes(b, stored), stored)
}

func checkBalancer(stored, next zone.LoadBalancer) error {
	return errors.Join(checkHashes(stored, next), checkCredentials(stored, next))
}
