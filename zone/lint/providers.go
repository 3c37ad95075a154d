package lint

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// CodeProviderService is the code of the warning about a [Service].
const CodeProviderService = "provider_service"

// Service is a feature of a DNS provider that a record stands for, and that stops or may stop when
// the domain leaves the provider.
type Service struct {
	// Effect says what the record is and what happens to it. Fix says what to set up instead.
	Effect, Fix string
	// Source is the provider's documentation.
	Source string
	// Placeholder is set if the record only makes its name proxied, so that rules can respond.
	Placeholder bool

	matches func(r zone.Record, apex zone.Name) bool
}

// Message describes the service in a warning.
func (s *Service) Message() string { return s.Effect + "; " + s.Fix + " (" + s.Source + ")" }

const addRedirect = "proxy the name and add a redirect rule before you change the name servers"

var services = []Service{
	{
		Effect: "the target is a Cloudflare Tunnel, which only Cloudflare's proxy can reach",
		Fix:    "point the record to an origin before you change the name servers",
		Source: "https://developers.cloudflare.com/cloudflare-one/networks/connectors/cloudflare-tunnel/routing-to-tunnel/dns/",
		matches: func(r zone.Record, _ zone.Name) bool {
			return isLink(r) && strings.HasSuffix(r.Content, ".cfargotunnel.com")
		},
	},
	{
		Effect: "the mail server is Cloudflare Email Routing, which needs Cloudflare's name servers, so mail stops after the move",
		Fix:    "set up another mail or forwarding service, and use its MX and SPF records",
		Source: "https://developers.cloudflare.com/email-service/get-started/route-emails/",
		matches: func(r zone.Record, _ zone.Name) bool {
			return r.Type == zone.TypeMX && strings.HasSuffix(r.Content, ".mx.cloudflare.net")
		},
	},
	{
		Effect:      "the address is Cloudflare's placeholder for a redirect or Worker, so the name has no origin",
		Fix:         "add a redirect rule, a function or a site for the name, or use the origin's address",
		Source:      "https://developers.cloudflare.com/fundamentals/manage-domains/redirect-domain/",
		Placeholder: true,
		matches: func(r zone.Record, _ zone.Name) bool {
			return r.Proxied && slices.Contains([]string{"192.0.2.0", "192.0.2.1", "100::"}, r.Content)
		},
	},
	{
		Effect: "the target is Cloudflare Pages, which outside Cloudflare's DNS needs a plain CNAME on a subdomain",
		Fix:    "use an unproxied CNAME on a subdomain, and redirect the apex to it",
		Source: "https://developers.cloudflare.com/pages/configuration/custom-domains/",
		matches: func(r zone.Record, apex zone.Name) bool {
			return isLink(r) && strings.HasSuffix(r.Content, ".pages.dev") && (r.Proxied || r.Flattened(apex))
		},
	},
	{
		Effect: "the target is Cloudflare R2, which serves a custom domain only for a zone in the same Cloudflare account",
		Fix:    "serve the files from another origin, or from a domain that stays at Cloudflare",
		Source: "https://developers.cloudflare.com/r2/buckets/public-buckets/",
		matches: func(r zone.Record, _ zone.Name) bool {
			return isLink(r) && strings.HasSuffix(r.Content, ".r2.dev")
		},
	},
	{
		Effect: "the value looks like a redirect of OVHcloud, which may stop after the move",
		Fix:    addRedirect + ", then remove this record",
		Source: "https://docs.ovh.com/gb/en/domains/redirect-domain-name/",
		matches: func(r zone.Record, _ zone.Name) bool {
			c := r.Content // such as 1|www.example.com
			return r.Type == zone.TypeTXT && len(c) > 2 && '1' <= c[0] && c[0] <= '4' && c[1] == '|'
		},
	},
	{
		Effect: "the target is Gandi's web forwarding, which may stop after the move",
		Fix:    addRedirect,
		Source: "https://docs.gandi.net/en/domain_names/common_operations/web_forwarding.html",
		matches: func(r zone.Record, _ zone.Name) bool {
			return isLink(r) && r.Target().String() == "webredir.vip.gandi.net"
		},
	},
}

func isLink(r zone.Record) bool { return r.Type == zone.TypeCNAME || r.Type == zone.TypeALIAS }

// ServiceOf returns the service that the normalised record r stands for, or nil.
func ServiceOf(r zone.Record, apex zone.Name) *Service {
	if !r.Proxied && (r.Type == zone.TypeA || r.Type == zone.TypeAAAA) {
		return nil // most records
	}
	for i := range services {
		if services[i].matches(r, apex) {
			return &services[i]
		}
	}
	return nil
}
