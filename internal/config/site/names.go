package site

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/config/balancer"
	"github.com/guardyn-edge/guardyn/zone"
)

// ParseHost parses the full name of a site.
func ParseHost(host string) (zone.Name, error) {
	if _, err := netip.ParseAddr(host); err == nil || strings.ContainsAny(host, ":/") || !strings.Contains(strings.Trim(host, "*."), ".") {
		return zone.Name{}, errors.New("the host must be a domain name such as www.example.com, without a scheme, port or path")
	}
	return zone.ParseName(host)
}

// ParseHostIn parses a full name in the zone apex, one label, or @. Unlike [zone.ParseNameIn], it
// does not mistake example.org for example.org.example.com.
func ParseHostIn(apex zone.Name, host string) (zone.Name, error) {
	if !strings.ContainsAny(host, ".:/") {
		return zone.ParseNameIn(apex, host)
	}
	name, err := ParseHost(host)
	if err == nil && !name.Under(apex) {
		err = fmt.Errorf("%s is outside the zone %s; write the full name of a host in the zone", name, apex)
	}
	return name, err
}

// ParsePrefix returns the normal form of a key of Config.Paths.
func ParsePrefix(prefix string) (string, error) {
	b, err := zone.LoadBalancer{Pools: []string{"any"}, Paths: map[string]zone.PathOptions{prefix: {Public: true}}}.Normalize()
	return onlyKey(b.Paths), err
}

// ParsePath returns the normal form of a key of Config.Responses.
func ParsePath(path string) (string, error) {
	b, err := zone.LoadBalancer{Pools: []string{"any"}, Responses: map[string]zone.FixedResponse{path: {}}}.Normalize()
	return onlyKey(b.Responses), err
}

func onlyKey[V any](m map[string]V) (key string) {
	for key = range m {
	}
	return key
}

// PoolName returns the name of a site's own pool, which differs for each host in the zone.
func PoolName(apex, host zone.Name) string {
	if host == apex {
		return balancer.SitePoolPrefix
	}
	relative := strings.TrimSuffix(host.String(), "."+apex.String())
	if name, err := zone.ParseObjectName(balancer.SitePoolPrefix + "-" + relative); err == nil {
		return name
	}
	return hashedName(strings.NewReplacer(".", "-", "*", "wildcard").Replace(relative), relative)
}

// HostOfPool returns the site whose own pool has this name. It reports false for other pools, and for
// the hosts whose pool has a hash in its name.
func HostOfPool(apex zone.Name, pool string) (zone.Name, bool) {
	if pool == PoolName(apex, apex) {
		return apex, true
	}
	host, err := zone.ParseName(strings.TrimPrefix(pool, balancer.SitePoolPrefix+"-") + "." + apex.String())
	return host, err == nil && PoolName(apex, host) == pool
}

// The roles of a site's other pools.
const (
	rolePath = ""
	roleAuth = "auth"
)

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

// partPoolName returns the name of the pool that has a role for a prefix, or for the whole site if
// prefix is empty.
func partPoolName(apex, host zone.Name, prefix, role string) string {
	key := host.In(apex) + " " + prefix + " " + role
	return hashedName(strings.Trim(notInName.ReplaceAllString(strings.ToLower(key), "-"), "-"), key)
}

func hashedName(readable, key string) string {
	sum := sha256.Sum256([]byte(key))
	return fmt.Sprintf("%s_%.48s-%x", balancer.SitePoolPrefix, readable, sum[:4])
}

// wildcardOf returns the wildcard beside host, or zero if that name would be too long.
func wildcardOf(host zone.Name) zone.Name {
	wildcard, _ := zone.ParseName("*." + host.Parent().String())
	return wildcard
}

func sortedHosts[V any](m map[zone.Name]V) []zone.Name {
	return slices.SortedFunc(maps.Keys(m), zone.Name.Compare)
}
