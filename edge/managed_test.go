package edge_test

import (
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/protocol/reachcheck"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestManagedCertificateSelection(t *testing.T) {
	const (
		host  = "www.example.com"
		own   = "0190c1d2-0000-7000-8000-000000000001"
		other = "0190c1d2-0000-7000-8000-000000000002"
	)
	id, now := newIdentity(t), time.Now().Truncate(time.Second)
	// Certificates are identified by the minutes until they expire.
	certificate := func(minutes time.Duration, name string) zone.TLSHost {
		chain, key := pair(now.Add(minutes*time.Minute), name)
		return zone.TLSHost{Certificate: chain, SealedKey: id.seal(t, key)}
	}
	var state edge.Managed
	var view *edge.View
	publish := func(alwaysHTTPS bool, hosts map[string]zone.TLSHost) {
		z := tlsZone("example.com", hosts)
		z.Settings.AlwaysHTTPS = alwaysHTTPS
		s := tlsSnapshot(t, 1, now, z, tlsZone("example.net", map[string]zone.TLSHost{"example.net": {Managed: true}}))
		var err error
		if view, err = edge.Compile(view, s, 1, edge.Options{Secrets: id, Managed: &state}); err != nil {
			t.Fatal(err)
		}
	}
	deliver := func(to zone.ID, minutes time.Duration) {
		state.SetChallenge(to, host, zone.ChallengeHTTP, "token.key")
		if err := state.SetCertificate(to, host, certificate(minutes, host), id); err != nil {
			t.Fatal(err)
		}
	}
	want := func(step string, minutes time.Duration, challenged, deferred bool) {
		t.Helper()
		var got time.Duration
		h, z := view.Certificate(host)
		if h != nil {
			got = h.Leaf().NotAfter.Sub(now) / time.Minute
		}
		response := z.TLS.HTTPChallenge(host, "/.well-known/acme-challenge/token")
		checked := z.TLS.HTTPChallenge(host, "/.well-known/acme-challenge/"+reachcheck.Token)
		if (checked == reachcheck.Response(own, host)) != (z.TLS.ManagedHosts() > 0) {
			t.Errorf("%s: the check got %q", step, checked)
		}
		_, reported := view.ManagedHost(own, host)
		if got != minutes || (response != "") != challenged || reported != challenged || z.TLS.DefersRedirect(host) != deferred {
			t.Errorf("%s: certificate %d, challenge %q (%t), deferred redirect %t", step, got, response, reported, z.TLS.DefersRedirect(host))
		}
	}
	declared := map[string]zone.TLSHost{host: {Managed: true}}
	publish(true, nil)
	publish(true, declared)
	want("redirect already in force", 0, false, false)
	publish(false, nil)
	publish(true, declared)
	want("redirect added with the host", 0, false, true)
	deliver(other, 1)
	want("state of another zone", 0, false, true)
	publish(true, map[string]zone.TLSHost{"*.example.com": certificate(2, "*.example.com")})
	publish(true, declared)
	want("replaced wildcard", 2, false, false)

	upload := certificate(3, host)
	upload.Managed, view = true, nil
	publish(true, map[string]zone.TLSHost{host: upload})
	want("fallback after a restart", 3, false, false)
	deliver(own, -1)
	want("expired certificate", 3, true, false)
	deliver(own, 4)
	if state.SetCertificate(own, host, certificate(5, "example.net"), id) == nil {
		t.Error("accepted a certificate for another name")
	}
	want("issued", 4, true, false)
	upload.Managed = false
	publish(true, map[string]zone.TLSHost{host: upload})
	want("uploaded host", 3, false, false)
	publish(true, nil)
	want("undeclared host", 0, false, false)
	publish(true, declared)
	want("rollback", 4, true, false)
}

func TestValidCertificateIsPreferred(t *testing.T) {
	const host, wildcard, zoneID = "www.example.com", "*.example.com", "0190c1d2-0000-7000-8000-000000000001"
	id, now := newIdentity(t), time.Now().Truncate(time.Second)
	// Certificates are identified by the minutes until they expire, and last for an hour. One that
	// is not valid yet cannot be uploaded.
	for _, c := range []struct{ exact, wild, want time.Duration }{{-1, 5, 5}, {90, 5, 5}, {1, 5, 1}, {-1, -2, -1}, {-1, 90, -1}} {
		for managed := range 4 {
			var state edge.Managed
			hosts := map[string]zone.TLSHost{}
			for i, minutes := range []time.Duration{c.exact, c.wild} {
				name := []string{host, wildcard}[i]
				chain, key := pair(now.Add(minutes*time.Minute), name)
				if hosts[name] = (zone.TLSHost{Certificate: chain, SealedKey: id.seal(t, key)}); managed>>i&1 == 1 || minutes > 60 {
					if err := state.SetCertificate(zoneID, name, hosts[name], id); err != nil {
						t.Fatal(err)
					}
					hosts[name] = zone.TLSHost{Managed: true}
				}
			}
			s := tlsSnapshot(t, 1, now.Add(-10*time.Minute), tlsZone("example.com", hosts))
			view, err := edge.Compile(nil, s, 1, edge.Options{Secrets: id, Managed: &state})
			if err != nil {
				t.Fatal(err)
			}
			h, _ := view.Certificate(host)
			if got := h.Leaf().NotAfter.Sub(now) / time.Minute; got != c.want {
				t.Errorf("%d, managed %02b: got %d", c, managed, got)
			}
		}
	}
}
