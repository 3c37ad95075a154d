package compat

import (
	"fmt"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

const (
	addTSIGKey = "tsig add example.com ddns --json --allow update,transfer --name *.dyn.example.com --type TXT"

	// marker is the text of the TXT records that these helpers add and look for.
	marker       = "present"
	quotedMarker = `"` + marker + `"`
)

// tsigKey is the output of addTSIGKey.
type tsigKey struct{ Name, Algorithm, Secret string }

// expectUpdate sends a signed update that adds the marker at name, until it gets the given response
// code in a response that the same key has signed.
func (n node) expectUpdate(t testing.TB, key tsigKey, name string, rcode int) {
	t.Helper()
	record, err := dns.NewRR(name + ". 60 TXT " + marker)
	check(t, err)
	keyName := dns.Fqdn(key.Name)
	client := dns.Client{Net: "tcp", Timeout: timeout, TsigSecret: map[string]string{keyName: key.Secret}}
	testwait.Eventually(t, "the response to the update", func() error {
		update := new(dns.Msg).SetUpdate("example.com.")
		update.Insert([]dns.RR{record})
		update.SetTsig(keyName, dns.Fqdn(key.Algorithm), 300, time.Now().Unix())
		reply, _, err := client.Exchange(update, n.dns)
		if err != nil {
			return err
		}
		if reply.Rcode != rcode || reply.IsTsig() == nil {
			return fmt.Errorf("want a signed %s, got:\n%s", dns.RcodeToString[rcode], reply)
		}
		return nil
	})
}

// signedAnswer returns the only record of a name and type, and its signature.
func (n node) signedAnswer(name string, qtype uint16) (dns.RR, *dns.RRSIG, error) {
	query := new(dns.Msg).SetQuestion(name+".", qtype).SetEdns0(1232, true)
	reply, err := dns.Exchange(query, n.dns)
	if err != nil {
		return nil, nil, err
	}
	if len(reply.Answer) == 2 {
		if signature, ok := reply.Answer[1].(*dns.RRSIG); ok {
			return reply.Answer[0], signature, nil
		}
	}
	return nil, nil, fmt.Errorf("want one record and its signature, got:\n%s", reply)
}

// awaitDNSKEY waits until the node signs example.com, and returns the key that it publishes.
func (n node) awaitDNSKEY(t testing.TB) *dns.DNSKEY {
	t.Helper()
	var key dns.RR
	testwait.Eventually(t, "the DNSKEY", func() (err error) {
		key, _, err = n.signedAnswer("example.com", dns.TypeDNSKEY)
		return err
	})
	return key.(*dns.DNSKEY)
}

// expectSigned waits until the node serves the marker at name, with a current signature by key.
func (n node) expectSigned(t testing.TB, name string, key *dns.DNSKEY) {
	t.Helper()
	n.expectDNS(t, name, dns.TypeTXT, quotedMarker)
	if published := n.awaitDNSKEY(t); !dns.IsDuplicate(published, key) {
		t.Errorf("DNSKEY = %s, want %s", published, key)
	}
	record, signature, err := n.signedAnswer(name, dns.TypeTXT)
	check(t, err)
	check(t, signature.Verify(key, []dns.RR{record}))
	if !signature.ValidityPeriod(time.Now()) {
		t.Errorf("the signature is not valid now: %s", signature)
	}
}
