package provider

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/terraform-provider-guardyn/internal/session"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
	"github.com/guardyn-edge/guardyn/zone/site"
)

// siteItem is the item for a site. Change sets have no operation for one, so it writes the site to a
// copy of the live zone and publishes the records and objects that differ.
type siteItem struct{}

func (siteItem) describe() itemType {
	a := attributesOf(reflect.TypeFor[site.Config]())
	a["host"] = schema.StringAttribute{Required: true, Description: "The site's full name, or one label in the zone, or `@`."}
	a["origins"] = schema.ListAttribute{Optional: true, ElementType: types.StringType, Description: "Up to 64 URLs with scheme http, https or h2c, and no path. Required, unless the site has `files`, `php`, `redirect`, or only paths or ports."}
	a["tls"] = schema.StringAttribute{Optional: true, Description: "`managed`, `uploaded` or `none`. By default, the certificate is managed unless the host has an uploaded one."}
	a["cache"] = schema.BoolAttribute{Optional: true, Description: "Whether the zone's cache policy and cache rules apply. The default is false."}
	a["buffer"] = schema.BoolAttribute{Optional: true, Description: "Whether nodes hold request and response bodies. The default is true."}
	a[site.HTTPSOnlyKey] = schema.BoolAttribute{Optional: true, Computed: true, Description: "Whether plain HTTP is redirected to HTTPS once the host has a usable certificate. " +
		"If it is omitted, an existing site keeps its value, and a new one redirects unless `tls` is `none`."}
	return itemType{
		name: "site", keepsOmitted: site.HTTPSOnlyKey, keys: []string{"host"}, movesInPlace: true, attributes: a,
		description: "A proxied host, with its record, pools, load balancer and TLS host. Do not manage those with other resources too. " +
			"A zone's first proxied host turns on its compression, unless a `guardyn_settings` resource sets `compression`.",
	}
}

func (siteItem) parseKey(apex zone.Name, key []string) ([]string, error) {
	host, err := site.ParseHostIn(apex, key[0])
	return []string{host.String()}, err
}

// write returns a copy of from with the site, or without it if value is nil.
func (siteItem) write(from *session.Live, at address, value fields) (z *zone.Zone, overwritten []string, err error) {
	host := zone.MustName(at.key[0])
	if z, err = from.Config(); err != nil {
		return nil, nil, err
	}
	if value == nil {
		if _, err = site.Remove(z, host); errors.Is(err, site.ErrNotFound) {
			err = nil
		}
		return z, nil, err
	}
	c, err := convert[site.Config](value)
	if err != nil {
		return nil, nil, err
	}
	// In the API, an omitted option keeps its value. Here it has its default.
	c.Cache, c.Buffer = cmp.Or(c.Cache, new(false)), cmp.Or(c.Buffer, new(true))
	c.DefaultHTTPS = value[site.HTTPSOnlyKey] == nil
	if c.TLS == "" && !z.TLSHosts.Has(host) {
		c.TLS = site.TLSManaged
	}
	res, err := site.Write(z, host, c, site.Options{Replace: true})
	return z, res.Overwritten, err
}

func (s siteItem) check(at address, value fields) error {
	if value = maps.Clone(value); value["tls"] == site.TLSUploaded {
		value["tls"] = site.TLSNone // the certificate is elsewhere in the zone
	}
	_, _, err := s.write(&session.Live{Zone: gitops.NewZone(at.zone)}, at, value)
	return err
}

func (siteItem) read(live *session.Live, at address) (fields, error) {
	z, err := live.Config()
	if err != nil {
		return nil, err
	}
	return siteFields(z, zone.MustName(at.key[0]))
}

func siteFields(z *zone.Zone, host zone.Name) (fields, error) {
	full, ok := site.Read(z, host)
	if !ok {
		return nil, nil
	}
	c := site.WithoutDefaults(full)
	if full.TLS == site.TLSUploaded {
		c.TLS = full.TLS
	}
	if !slices.ContainsFunc(z.Records, func(r zone.Record) bool { return r.Name == host && r.Proxied }) {
		if site.HasOnlyPaths(c) {
			c.Paths, c.Responses = nil, nil
			c.Ports = nil
		}
		// Without its record, the site sends no request to these.
		c.Origins, c.PHP = nil, nil
		c.Files, c.Redirect = "", ""
	}
	return convert[fields](c)
}

func (s siteItem) expect(live *session.Live, at address, value fields) (fields, bool, error) {
	z, _, err := s.write(live, at, value)
	if err != nil {
		return nil, false, err
	}
	if k := kinds.LoadBalancer.Kind; isRedacted(k, live.Objects[gitops.ObjectKey{Kind: k, Name: at.key[0]}]) {
		z = kinds.WithoutKeys(z)
	}
	normal, err := siteFields(z, zone.MustName(at.key[0]))
	return normal, false, err // comparing the attributes is enough
}

func (siteItem) names(at address, value fields) []string {
	names := slices.Clone(at.key)
	redirects, _ := convert[[]string](value["redirect_from"])
	for _, text := range redirects {
		if name, err := site.ParseHostIn(at.zone, text); err == nil { // check reports the others
			names = append(names, name.String())
		}
	}
	return names
}

// A site's sign-in protects only the site, and is published with it.
func (siteItem) markAccess(e *session.Edit, before, next fields) {
	e.Exposes, e.SignsIn = next != nil, changesSignIn(before, next)
}

// changesSignIn reports whether a live site or load balancer may get another sign-in, also on a path.
func changesSignIn(before, next fields) bool {
	differs := func(name string) bool { return next[name] != nil && !reflect.DeepEqual(before[name], next[name]) }
	return before != nil && (differs("auth") || differs("paths"))
}

func (s siteItem) operations(d *session.Draft, at address, before, value fields) ([]client.Operation, error) {
	live, err := d.Live()
	if err != nil {
		return nil, err
	}
	isNew := before == nil
	if existing, _ := s.read(live, at); isNew && existing != nil {
		return nil, fmt.Errorf("site %s already exists; import it with the ID %s", at.key[0], at)
	}
	z, overwritten, err := s.write(live, at, value)
	if err != nil {
		return nil, err
	}
	if len(overwritten) > 0 {
		return nil, fmt.Errorf("site %s would overwrite %s; remove that first", at.key[0], strings.Join(overwritten, " and "))
	}
	next, err := gitops.FromConfig(z)
	if err != nil {
		return nil, err
	}
	if !isNew {
		return append(recordDifferences(live.Zone, next, nil), objectDifferences(live.Zone, next)...), nil
	}
	defaults, err := settingsItem.defaultCompression(d, at)
	return slices.Concat(recordDifferences(live.Zone, next, s.names(at, value)), objectDifferences(live.Zone, next), defaults), err
}

// recordDifferences also writes the unchanged proxied records of the claimed names. The session then
// spares them when it removes the resource that had them.
func recordDifferences(have, want *gitops.Zone, claimed []string) (ops []client.Operation) {
	type setKey struct{ name, rrtype string }
	sets := map[setKey][2][]zone.Record{}
	var keys []setKey
	for side, z := range []*gitops.Zone{have, want} {
		for _, r := range z.Records {
			key := setKey{r.Name.String(), r.Type.String()}
			both, seen := sets[key]
			if !seen {
				keys = append(keys, key)
			}
			both[side] = append(both[side], r)
			sets[key] = both
		}
	}
	for _, key := range keys {
		both := sets[key]
		adopted := slices.Contains(claimed, key.name) && len(both[1]) > 0 && both[1][0].Proxied
		if adopted || !slices.Equal(both[0], both[1]) {
			ops = append(ops, recordOperation(key.name, key.rrtype, both[1], both[0] == nil))
		}
	}
	return ops
}

func objectDifferences(have, want *gitops.Zone) (ops []client.Operation) {
	all := maps.Clone(have.Objects)
	maps.Copy(all, want.Objects)
	for key := range all {
		if before, after := have.Objects[key], want.Objects[key]; !bytes.Equal(before, after) {
			ops = append(ops, objectOperation(key, after, before == nil))
		}
	}
	slices.SortFunc(ops, func(a, b client.Operation) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return ops
}
