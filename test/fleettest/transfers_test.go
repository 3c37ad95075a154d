package fleettest_test

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// wantTransfer checks that the first node's transfer of a zone, or its error, matches a pattern. It
// returns the serial.
func (f fleet) wantTransfer(apex string, key *client.TSIGKeyChange, pattern string) (serial uint32) {
	f.t.Helper()
	name := key.Name + "."
	c := &dns.Client{Net: "tcp", Timeout: time.Minute, TsigSecret: map[string]string{name: key.Secret}}
	conn, err := network.DialDNS(network.NewContext(f.t.Context(), f.Local), c, f.Nodes[0].DNSAddr())
	f.Must(conn, err)
	defer conn.Close()
	// The zones of these tests fit in one message.
	query := new(dns.Msg).SetAxfr(apex+".").SetTsig(name, key.Algorithm+".", 300, time.Now().Unix())
	reply, _, err := c.ExchangeWithConn(query, conn)
	if reply == nil || !regexp.MustCompile(pattern).MatchString(reply.String()) {
		f.t.Fatalf("the transfer of %s does not match %q: %v, %v", apex, pattern, reply, err)
	}
	if len(reply.Answer) == 0 {
		return 0
	}
	return reply.Answer[0].(*dns.SOA).Serial
}

func (f fleet) addTransferKey() *client.TSIGKeyChange {
	f.t.Helper()
	key, err := f.API.AddTSIGKey(f.t.Context(), rig.Zone, client.NewTSIGKey{Name: "ns2", Allow: []string{"transfer", "update"}})
	f.Must(key, err)
	return key
}

func TestTransferDuringATrialHasTheConfirmedContent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		f.Edit("www A 192.0.2.1", "shop ALIAS www")
		f.Publish()
		f.Edit("www A 192.0.2.2", "shop ALIAS www")
		applied := make(chan struct{})
		go func() {
			defer close(applied)
			f.gdn(0, "apply", "--accept-disruption", "--coordinated", "--confirm-window", "2m", "--soak", "20s", "--stages", "100%", "--wait")
		}()
		time.Sleep(5 * time.Second)
		synctest.Wait()
		f.answers("www."+rig.Zone, dns.TypeA, "192.0.2.2")

		key := f.addTransferKey()
		f.wantTransfer(rig.Zone, key, `shop.*192.0.2.1\nwww.*192.0.2.1\n`)
		updater{&pipeline{f: f, zone: rig.Zone}, key}.want("NOERROR", "add _acme-challenge TXT token")
		f.wantTransfer(rig.Zone, key, `"token"\nshop.*192.0.2.1\n`)
		<-applied
		time.Sleep(3 * time.Second)
		f.wantTransfer(rig.Zone, key, `shop.*192.0.2.2\nwww.*192.0.2.2\n`)
	})
}

func TestTransferNeverDeniesAnUnresolvedAlias(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		other := f.pipelines(1)[0]
		key := f.addTransferKey()
		f.Edit("www A 192.0.2.1", "good ALIAS www", "shop ALIAS late."+other.zone+".")
		f.Publish()
		time.Sleep(10 * time.Second)
		f.wantTransfer(rig.Zone, key, "SERVFAIL")
		f.prints([]string{"status"}, "transfers fail, because no node has resolved the alias shop")

		// The target is taken as soon as it resolves, and outlasts a later failure.
		u := other.addKey(client.NewTSIGKey{Name: "ddns"})
		u.want("NOERROR", "add late A 192.0.2.7")
		time.Sleep(3 * time.Second)
		f.wantTransfer(rig.Zone, key, `shop.*192.0.2.7`)
		u.want("NOERROR", "delete late A")
		time.Sleep(75 * time.Second)
		f.wantTransfer(rig.Zone, key, `shop.*192.0.2.7`)
	})
}

func TestSerialRisesWhenAHintedTargetBecomesProxied(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		other := f.pipelines(1)[0]
		f.Edit("svc HTTPS 1 cdn." + other.zone + ". ipv4hint=192.0.2.80")
		f.Publish()
		key := f.addTransferKey()
		before := f.wantTransfer(rig.Zone, key, "ipv4hint")
		f.Must(other.admin.AddRecord(t.Context(), other.zone, client.RecordEdit{Name: "cdn", Type: "A", Content: "192.0.2.80", Proxied: true}))
		f.Publish()
		time.Sleep(3 * time.Second)
		if after := f.wantTransfer(rig.Zone, key, `HTTPS\s+1 \S+\n`); after == before {
			t.Errorf("the serial is still %d, so secondaries keep the origin's address", after)
		}
	})
}

func TestKeyCoversSeveralZones(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		foreign := f.pipelines(1)[0].zone
		f.gdn(0, "zone", "create", "a.example")
		f.gdn(0, "zone", "create", "b.example")
		f.Publish()
		add := func(zones, name, fileContent string) []string {
			path := filepath.Join(t.TempDir(), "key")
			f.Must(nil, os.WriteFile(path, []byte(fileContent), 0o600))
			return []string{"tsig", "add", zones, name, "--allow", "transfer", "--secret-file", path}
		}
		file, _ := f.gdn(0, "tsig", "add", rig.Zone+",a.example", "ns2", "--allow", "transfer", "--algorithm", "hmac-sha512")
		key := &client.TSIGKeyChange{TSIGKey: client.TSIGKey{Name: "ns2", Algorithm: "hmac-sha512"}, Secret: strings.Split(file, `"`)[3]}
		f.wantTransfer("b.example", key, "NOTAUTH")
		f.rejects(add(foreign+",b.example", "ns2", file), "added only to b.example")
		f.wantTransfer(foreign, key, "NOTAUTH")
		for _, apex := range []string{rig.Zone, "a.example", "b.example"} {
			f.wantTransfer(apex, key, "NOERROR")
		}

		f.prints([]string{"tsig", "rm", "a.example,b.example", "ns2"}, "in a.example, b.example")
		f.wantTransfer("b.example", key, "NOTAUTH")
		f.wantTransfer(rig.Zone, key, "NOERROR")
		f.prints(append(add("b.example", "ns2", "\ufeff"+key.Secret+"\r\n"), "--algorithm", key.Algorithm), "added TSIG key ns2 to b.example")
		f.wantTransfer("b.example", key, "NOERROR")

		f.rejects(add("a.example", "other", file), "there is no key named other")
		f.rejects(append(add("a.example", "ns2", file), "--algorithm", "hmac-sha256"), "uses hmac-sha512")
		f.rejects(add("a.example", "ns2", ""), "expected a secret in base64")
		f.rejects(add("a.example", "ns2", "hmac-md5:ns2:"+key.Secret), "must be hmac-sha256")
		for _, size := range []int{15, 257} {
			f.rejects(add("a.example", "ns2", base64.StdEncoding.EncodeToString(make([]byte, size))), fmt.Sprint("16 to 256 bytes, got ", size))
		}
	})
}
