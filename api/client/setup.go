package client

import (
	"context"
	"net/http"
)

// NewSite is a request to proxy a host to its origins.
type NewSite struct {
	Host    string   `json:"host"`
	Origins []string `json:"origins" doc:"Up to 64 URLs with scheme http, https or h2c, and no path."`
	Zone    string   `json:"zone,omitempty" doc:"The zone to use or create. The default is the closest zone, or else the registrable domain."`
	NoTLS   bool     `json:"no_tls,omitzero" doc:"Do not request a managed certificate."`
	Replace bool     `json:"replace,omitzero" doc:"Replace the host's address records and origins instead of failing."`
}

// Site is the result of [Client.AddSite] and [Client.PutSite].
type Site struct {
	Host        string     `json:"host"`
	Zone        string     `json:"zone"`
	Pool        string     `json:"pool"`
	Origins     []string   `json:"origins" doc:"The origins' URLs in normal form."`
	ZoneCreated bool       `json:"zone_created" doc:"Whether the request created the zone."`
	Changed     bool       `json:"changed" doc:"False if the site was already saved."`
	Warnings    []Problem  `json:"warnings,omitempty" doc:"Reasons why the site may not work once published."`
	Saved       *SavedSite `json:"saved,omitzero" doc:"The site with all its options."`
}

// AddSite saves a proxied record, a pool, a load balancer, a managed TLS host and, if necessary, a
// zone in one transaction. Repeating the call changes nothing. A new site buffers and is not cached;
// use [Client.PutSite] to choose its options.
func (c *Client) AddSite(ctx context.Context, s NewSite) (*Site, error) {
	return exchange[Site](ctx, c, http.MethodPost, "/v1/sites", s)
}

// NodeSettings holds the public settings that a node must share with its control plane.
type NodeSettings struct {
	PublicKeys      []string `json:"public_keys" doc:"The keys that may sign snapshots."`
	AllowedOrigins  []string `json:"allowed_origins" doc:"The private ranges that origins may use."`
	SecretRecipient string   `json:"secret_recipient,omitempty" doc:"The age recipient whose identity a node needs for TLS."`
	DNSOff          bool     `json:"dns_off,omitzero" doc:"Whether the fleet has nodes, and none serves DNS."`
}

// NodeSettings returns the settings for a new node. It requires an operator's token.
func (c *Client) NodeSettings(ctx context.Context) (*NodeSettings, error) {
	return get[NodeSettings](ctx, c, "/v1/config/node-settings", nil)
}
