package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/dnstarget"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxMailServers limits the MX targets of one name that are looked up.
const maxMailServers = 5

// checkCNAME checks a CNAME that leads to no address. Its target may still have other records.
func (h *host) checkCNAME(ctx context.Context) Step {
	if own := h.checkType(ctx, "CNAME"); own.Status != OK {
		return own
	}
	found := dnstarget.LookUp(ctx, h.resolver.lookup, h.name.String())
	target := h.records[0].Content
	if len(found.Via) > 0 {
		target = found.Via[len(found.Via)-1].String()
	}
	switch {
	case found.State == dnstarget.Unknown:
		return unchecked(found.Err)
	case found.State != dnstarget.Missing:
		return OK.saying("is a CNAME to %s, which has no address but may have other records", target)
	case strings.HasPrefix(h.name.String(), "_acme-challenge."):
		return OK.saying("is a CNAME to %s, which needs to exist only during a validation", target)
	}
	return Failed.saying("is a CNAME to %s, which does not exist", target).fix("correct the target, or have its owner create it")
}

// addMail adds a step if a name has mail servers.
func (z *zoneRun) addMail(ctx context.Context, report *Report, name zone.Name) {
	if z.requested != nil || z.private != "" {
		return
	}
	page, err := z.API.Records(ctx, z.zone.String(), client.RecordFilter{Name: name.String() + ".", Type: "MX"}, client.PageOptions{})
	if err != nil {
		report.add("mail", unchecked(err))
		return
	}
	var servers []string
	for _, r := range page.Items {
		_, target, _ := strings.Cut(r.Content, " ")
		if target != "." { // a null MX says that the name has no mail
			servers = append(servers, plain(target))
		}
	}
	if servers != nil {
		report.add("mail", z.checkMail(ctx, servers))
	}
}

func (z *zoneRun) checkMail(ctx context.Context, all []string) Step {
	servers := all[:min(len(all), maxMailServers)]
	var dead, proxied []string
	for _, server := range servers {
		v4, v6, err := z.resolver.addresses(ctx, server)
		addresses := slices.Concat(v4, v6)
		switch {
		case err != nil:
			return unchecked(err)
		case len(addresses) == 0:
			dead = append(dead, server)
		case len(z.strangers(addresses)) == 0 && !z.hasOwnAddress(ctx, server):
			proxied = append(proxied, server)
		}
	}
	severity := Warning
	if len(dead) == len(all) {
		severity = Failed
	}
	switch {
	case dead != nil:
		return severity.saying("the MX target %s has no address", list(dead, ", ")).fix("correct the MX record, or give its target an address")
	case proxied != nil:
		return Warning.saying("the MX target %s resolves to the nodes, which accept no mail", list(proxied, ", ")).
			fix("point the MX record at a name with an unproxied A record for the mail server")
	}
	return OK.saying("the MX records lead to addresses: %s", list(servers, ", "))
}

// hasOwnAddress reports whether a name has an unproxied address record in the zone. If that is a node's,
// its machine is meant to run the mail server too.
func (z *zoneRun) hasOwnAddress(ctx context.Context, name string) bool {
	page, err := z.API.Records(ctx, z.zone.String(), client.RecordFilter{Name: name + "."}, client.PageOptions{})
	return err == nil && slices.ContainsFunc(page.Items, func(r client.Record) bool { return !r.Proxied && (r.Type == "A" || r.Type == "AAAA") })
}
