package api_test

import (
	"context"
	"encoding/json/jsontext"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

func TestZoneContentsShowWhatEachObjectsRouteShows(t *testing.T) {
	p := newPlane(t)
	ctx, config := t.Context(), siteConfig()
	config.Auth = &client.SiteAuth{Users: map[string]string{"alice": aliceHash}}
	config.RequestHeaders = map[string]string{"Authorization": "Bearer hidden"}
	p.putSite("editor", "www.example.com", config)
	for _, role := range []string{"viewer", "editor"} {
		page, err := p.client(role).ZoneContents(ctx, "example.com", client.PageOptions{})
		p.must(err)
		if len(page.Items) != 1 || len(page.Items[0].Objects) < 2 || len(page.Items[0].Records) == 0 {
			t.Fatalf("%s: %+v", role, page)
		}
		for _, o := range page.Items[0].Objects {
			k, err := kinds.Lookup(o.Kind)
			p.must(err)
			if k.Singleton() {
				continue
			}
			alone, _, err := client.Collection[jsontext.Value, any]{Client: p.client(role), Segment: k.Segment()}.Get(ctx, "example.com", o.Name)
			p.must(err)
			if string(*alone) != string(o.Value) {
				t.Errorf("%s sees %s as %s, but alone as %s", role, k.Title(o.Name), o.Value, alone)
			}
		}
	}
}

// keysOfPages returns the keys of a listing that is read two items at a time.
func keysOfPages[T any](p *plane, key func(T) string, list func(context.Context, string, client.PageOptions) (*client.Page[T], error), zoneName string) (keys []string) {
	inPairs := func(ctx context.Context, o client.PageOptions) (*client.Page[T], error) {
		return list(ctx, zoneName, client.PageOptions{Limit: 2, Cursor: o.Cursor})
	}
	for item, err := range client.All(p.t.Context(), inPairs) {
		p.must(err)
		keys = append(keys, key(item))
	}
	return keys
}

func TestPagesOfSitesAndPoolsMissNothing(t *testing.T) {
	p := newPlane(t)
	ctx, editor := t.Context(), p.client("editor")
	var hosts, pools []string
	for i := range 7 {
		s := p.putSite("editor", fmt.Sprintf("s%d.example.com", i), siteConfig())
		hosts = append(hosts, s.Host)
		pools = append(pools, s.Pool)
	}
	_, err := p.client("operator").Apply(ctx, client.ApplyRequest{})
	p.must(err)
	_, err = editor.DeleteSite(ctx, hosts[2], client.SiteWriteOptions{}) // its pool stays live
	p.must(err)
	hosts = slices.Delete(hosts, 2, 3)
	for _, host := range []string{"s0a.example.com", "s0b.example.com", "s0c.example.com"} { // they fill a page, and are no sites
		_, _, err = editor.PutLoadBalancer(ctx, "example.com", host, zone.LoadBalancer{Pools: pools[:1], DNSOnly: true}, client.WriteOptions{})
		p.must(err)
	}

	states := func(ctx context.Context, zoneName string, o client.PageOptions) (*client.Page[client.SiteState], error) {
		page, err := editor.FindSites(ctx, zoneName, client.StateFilter{}, o)
		p.must(err)
		if page.Counts["live"] != len(hosts) { // the CLI of 0.9.0 prints those of the last page
			t.Errorf("the page after %q counts %v", o.Cursor, page.Counts)
		}
		return &client.Page[client.SiteState]{Items: page.Items, Next: page.Next}, nil
	}
	briefStates := func(ctx context.Context, zoneName string, o client.PageOptions) (*client.Page[client.SiteState], error) {
		page, err := editor.FindSitesBriefly(ctx, zoneName, client.StateFilter{}, o)
		p.must(err)
		hasTotals := page.Counts["live"] == len(hosts) && len(page.Removed) == 1
		hasNone := len(page.Counts)+len(page.Removed) == 0
		if isFirst := o.Cursor == ""; hasTotals != isFirst || hasNone == isFirst {
			t.Errorf("the brief page after %q counts %v, and has %d removed sites", o.Cursor, page.Counts, len(page.Removed))
		}
		full, err := states(ctx, zoneName, o)
		p.must(err)
		if !reflect.DeepEqual(page.Items, full.Items) || page.Next != full.Next {
			t.Errorf("the brief page after %q is %+v, want %+v", o.Cursor, page, full)
		}
		return &client.Page[client.SiteState]{Items: page.Items, Next: page.Next}, nil
	}
	for _, zoneName := range []string{"", "example.com"} {
		if got := keysOfPages(p, func(s client.SiteState) string { return s.Site.Host }, briefStates, zoneName); !slices.Equal(got, hosts) {
			t.Errorf("brief states: %v", got)
		}
		if got := keysOfPages(p, func(s client.SavedSite) string { return s.Host }, editor.Sites, zoneName); !slices.Equal(got, hosts) {
			t.Errorf("sites: %v", got)
		}
		if got := keysOfPages(p, func(s client.SiteState) string { return s.Site.Host }, states, zoneName); !slices.Equal(got, hosts) {
			t.Errorf("states: %v", got)
		}
	}
	if got := keysOfPages(p, func(s client.PoolStatus) string { return s.Pool }, editor.PoolStatuses, "example.com"); !slices.Equal(got, pools) {
		t.Errorf("pools: %v", got)
	}
	users, err := editor.PoolUsers(ctx, "example.com", pools[0])
	p.must(err)
	if len(users.Items) != 4 || users.Items[0] != (client.PoolUser{Host: hosts[0]}) || !users.Items[1].DNSOnly {
		t.Errorf("users: %+v", users)
	}
}
