package timeline

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/config/kinds"
	"github.com/guardyn-edge/guardyn/internal/config/site"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file attributes objects to sites, so that a summary shows no record or pool that a site has made.

// Prefixes holds the path prefixes of sites, by host. The names of a site's pools follow from them.
type Prefixes map[string][]string

// siteFields is the part of a load balancer that a summary needs.
type siteFields struct {
	Paths        map[string]fields `json:"paths"`
	RedirectFrom []string          `json:"redirect_from"`
	Redirect     string            `json:"redirect"`
	Files        struct {
		Directory string `json:"directory"`
	} `json:"files"`
}

// A poolOwner is the site, and possibly its prefix, for which a pool was made.
type poolOwner struct{ host, prefix string }

// siteIndex describes the sites that the objects of a zone's change belong to.
type siteIndex struct {
	apex  zone.Name
	pools map[string]poolOwner
	// edited holds the sites whose load balancer or pools change.
	edited map[string]bool
	// whole holds the names that come or go with a site or a redirect, with their records and certificates.
	whole map[string]bool
}

// indexSites finds the site of each object in z. A change names only the load balancers that it edits,
// so known, which may be nil, supplies the prefixes of the others.
func indexSites(z plan.ZoneChange, known Prefixes) *siteIndex {
	s := &siteIndex{apex: z.Name, pools: map[string]poolOwner{}, edited: map[string]bool{}, whole: map[string]bool{}}
	for host, prefixes := range known {
		s.addPools(host, prefixes)
	}
	for _, c := range z.Objects {
		if c.Kind != kinds.LoadBalancer.ID {
			continue
		}
		before, after := sides[siteFields](c)
		s.addPools(c.Name, slices.AppendSeq(slices.Collect(maps.Keys(before.Paths)), maps.Keys(after.Paths)))
		s.edited[c.Name] = true
		if c.Before == nil || c.After == nil {
			s.whole[c.Name] = true
		}
		for _, name := range slices.Concat(without(before.RedirectFrom, after.RedirectFrom), without(after.RedirectFrom, before.RedirectFrom)) {
			s.whole[name] = true
		}
	}
	for _, c := range z.Objects {
		if owner, owned := s.ownerOf(c.Name); owned && c.Kind == kinds.Pool.ID {
			s.edited[owner.host] = true
		}
	}
	return s
}

func (s *siteIndex) addPools(host string, prefixes []string) {
	name, err := zone.ParseName(host)
	if err != nil {
		return // its pools are then shown by name
	}
	for pool, prefix := range site.OwnPools(s.apex, name, prefixes) {
		s.pools[pool] = poolOwner{host, prefix}
	}
}

func (s *siteIndex) ownerOf(pool string) (poolOwner, bool) {
	if owner, ok := s.pools[pool]; ok {
		return owner, true
	}
	host, ok := site.HostOfPool(s.apex, pool)
	return poolOwner{host: host.String()}, ok
}

// EditsSite reports whether z changes the load balancer of a site, or a pool that a site has made.
func EditsSite(z plan.ZoneChange) bool { return len(indexSites(z, nil).edited) > 0 || NeedsPrefixes(z) }

// NeedsPrefixes reports whether z changes a pool that may belong to a site whose prefixes are unknown.
func NeedsPrefixes(z plan.ZoneChange) bool {
	s := indexSites(z, nil)
	return slices.ContainsFunc(z.Objects, func(c plan.ObjectChange) bool {
		_, owned := s.ownerOf(c.Name)
		return c.Kind == kinds.Pool.ID && !owned && site.IsHashedPool(c.Name)
	})
}

// follows reports whether c is a record or certificate that only follows the edit of a site.
func (s *siteIndex) follows(c plan.ObjectChange) bool {
	if c.Kind == kinds.TLSHost.ID {
		return s.whole[c.Name]
	}
	if c.Kind != change.RecordsKind {
		return false
	}
	owner, _, _ := strings.Cut(c.Name, " ")
	before, after := sides[[]fields](c)
	unproxied := slices.ContainsFunc(slices.Concat(before, after), func(r fields) bool { return r["proxied"] != true })
	return !unproxied && (s.whole[owner] || s.edited[owner])
}

// add adds what c does to the outline of its site, or else of its name or object.
func (s *siteIndex) add(o *outline, c plan.ObjectChange) {
	owner, owned := s.ownerOf(c.Name)
	switch {
	case s.follows(c):
	case c.Kind == kinds.LoadBalancer.ID:
		o.add(c.Name, s.sitePhrases(c)...)
	case c.Kind == kinds.Pool.ID && owned:
		for _, phrase := range poolPhrases(c, namedBySite) {
			if s.whole[owner.host] { // "added site" has the verb
				phrase = "origin " + values(originsOf(c))
			}
			o.add(owner.host, strings.TrimSpace(owner.prefix+" "+phrase))
		}
	default:
		o.add(subjectOf(c.Kind, c.Name), phrasesOf(c)...)
	}
}

func originsOf(c plan.ObjectChange) []string {
	before, after := sides[struct {
		Origins []fields `json:"origins"`
	}](c)
	return take(slices.Concat(before.Origins, after.Origins), "address")
}

func (s *siteIndex) sitePhrases(c plan.ObjectChange) (phrases []string) {
	old, next := sides[siteFields](c)
	if c.Before == nil || c.After == nil {
		phrases = append(phrases, presence(c)+" site")
		if directory := cmp.Or(next.Files.Directory, old.Files.Directory); directory != "" {
			phrases = append(phrases, "files "+directory)
		}
		if target := cmp.Or(next.Redirect, old.Redirect); target != "" {
			phrases = append(phrases, "redirect to "+target)
		}
		if names := slices.Concat(old.RedirectFrom, next.RedirectFrom); len(names) > 0 {
			phrases = append(phrases, "redirect from "+values(names))
		}
		return phrases
	}
	before, after := sides[fields](c)
	for _, side := range []fields{before, after} {
		delete(side, "redirect_from")
		s.dropOwnPools(side)
		// The stored field is the opposite of the option that users set.
		side["cache"] = side["no_cache"] != true
		delete(side, "no_cache")
	}
	return append(replaced("redirect from ", old.RedirectFrom, next.RedirectFrom), fieldPhrases("", before, after)...)
}

// dropOwnPools removes the references to a site's own pools, whose origins have their own phrases.
func (s *siteIndex) dropOwnPools(object fields) {
	isOwn := func(v any) bool {
		name, _ := v.(string)
		_, owned := s.pools[name]
		return owned
	}
	if isOwn(object["pool"]) {
		delete(object, "pool")
	}
	if pools, ok := object["pools"].([]any); ok {
		object["pools"] = slices.DeleteFunc(pools, isOwn)
	}
	for _, v := range object {
		if nested, ok := v.(fields); ok {
			s.dropOwnPools(nested)
		}
	}
}
