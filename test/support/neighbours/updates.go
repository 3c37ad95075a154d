package neighbours

import (
	"context"
	"fmt"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
)

// updatesOf returns a dynamic update of a new name in each of the zones.
func (s *Source) updatesOf(zones ...string) (all []intent) {
	for _, name := range zones {
		all = append(all, intent{zone: name, update: true, edit: s.addText(s.newWord() + ".dyn")})
	}
	return all
}

func (s *Source) verifyUpdate(ctx context.Context, e Edit) error {
	answer, err := s.platform.Answer(ctx, e.Zone, e.Operation.Name)
	if err == nil && answer != e.Member {
		return fmt.Errorf("a neighbour's update of %s is no longer served", e)
	}
	return err
}

// Update implements Platform. The first update of a zone creates its key.
func (a *API) Update(ctx context.Context, e Edit) error {
	const key = "neighbour."
	if a.secrets[e.Zone] == "" {
		added, err := a.editorOf(e.Zone).AddTSIGKey(ctx, e.Zone, client.NewTSIGKey{Name: key, Allow: []string{"update"}, Names: []string{"*.dyn." + e.Zone}})
		if err != nil {
			return err
		}
		a.secrets[e.Zone] = added.Secret
	}
	m := new(dns.Msg).SetUpdate(e.Zone + ".")
	m.Insert([]dns.RR{&dns.TXT{Hdr: dns.RR_Header{Name: e.Operation.Name + "." + e.Zone + ".", Rrtype: dns.TypeTXT, Ttl: 60}, Txt: []string{e.Member}}})
	m.SetTsig(key, dns.HmacSHA256, 300, time.Now().Unix())
	c := &dns.Client{Net: "tcp", Timeout: time.Minute, TsigSecret: map[string]string{key: a.secrets[e.Zone]}}
	ctx, address := a.Node(ctx)
	conn, err := network.DialDNS(ctx, c, address)
	if err != nil {
		return err
	}
	defer conn.Close()
	reply, _, err := c.ExchangeWithConn(m, conn)
	if err == nil && reply.Rcode != dns.RcodeSuccess {
		return fmt.Errorf("the update got %s", dns.RcodeToString[reply.Rcode])
	}
	return err
}

// Answer implements Platform.
func (a *API) Answer(ctx context.Context, zoneName, name string) (string, error) {
	ctx, address := a.Node(ctx)
	reply, err := network.ExchangeDNS(ctx, "tcp", address, new(dns.Msg).SetQuestion(name+"."+zoneName+".", dns.TypeTXT))
	if err != nil || len(reply.Answer) != 1 {
		return "", err
	}
	return dns.Field(reply.Answer[0], 1), nil
}
