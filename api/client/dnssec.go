package client

import (
	"context"
	"net/http"
	"time"
)

// DNSSEC describes the signing of a zone.
type DNSSEC struct {
	Zone      string    `json:"zone" doc:"The zone's name."`
	Phase     string    `json:"phase" enum:"off,publishing,awaiting_ds,moving_in,moving_out,secure,introducing,switching_ds,retiring,removing_ds,unsigning" doc:"The current step. The zone is signed in every phase but off."`
	Since     time.Time `json:"since,omitzero" doc:"When the phase began."`
	Next      string    `json:"next" doc:"What the phase waits for, or what the user must do."`
	Action    string    `json:"action,omitempty" enum:"wait,vouch,repair_name_servers,change_name_servers,correct_ns_records,add_provider_keys,share_key,add_ds,add_provider_ds,replace_ds,remove_ds,remove_provider_ds,remove_provider_keys,disable" doc:"The same step for programs. Absent if there is none, or if the progress of a move cannot be observed."`
	NextPlain string    `json:"next_plain,omitempty" doc:"The same as next, without naming commands."`
	// DS is empty until it is safe to enter.
	DS           string      `json:"ds,omitempty" doc:"The DS record that the parent zone should have now."`
	Keys         []DNSSECKey `json:"keys" doc:"The zone's own keys."`
	ProviderKeys []string    `json:"provider_keys" doc:"The DNSKEY records of the provider that the zone moves from or to."`

	ParentDS        []string  `json:"parent_ds" doc:"The DS records that the parent zone had at parent_checked_at."`
	ParentCheckedAt time.Time `json:"parent_checked_at,omitzero" doc:"The time of the last successful lookup."`
	ParentError     string    `json:"parent_error,omitempty" doc:"Why a later lookup failed."`
	Mismatch        bool      `json:"mismatch" doc:"Whether the parent has DS records, and none of them matches the zone's own keys."`

	WaitsUntil         time.Time `json:"waits_until,omitzero" doc:"When resolvers will have forgotten the previous phase."`
	LaggingNodes       int       `json:"lagging_nodes" doc:"The number of nodes that have not confirmed the phase."`
	LaggingSecondaries []string  `json:"lagging_secondaries" doc:"The secondaries that have not transferred it."`

	Delegation       string   `json:"delegation,omitempty" enum:"delegated,partly_delegated,not_delegated,not_checked" doc:"The state of a signed zone's delegation."`
	BogusNameServers []string `json:"bogus_name_servers,omitempty" doc:"The delegated servers whose answers fail validation."`
}

// DNSSECKey is the public half of a signing key.
type DNSSECKey struct {
	Tag    uint16 `json:"key_tag" doc:"The key tag."`
	Active bool   `json:"active" doc:"Whether the key signs the zone's records."`
	DNSKEY string `json:"dnskey" doc:"The data of its DNSKEY record."`
	DS     string `json:"ds" doc:"The data of its DS record, with SHA-256."`
}

// EnableDNSSEC is a request to sign a zone.
type EnableDNSSEC struct {
	ProviderKeys []string `json:"provider_keys,omitempty" doc:"All DNSKEY records of the provider that a signed zone moves from or to."`
}

// DNSSEC returns the state of a zone's signing.
func (c *Client) DNSSEC(ctx context.Context, zone string) (*DNSSEC, error) {
	return get[DNSSEC](ctx, c, path("v1", "zones", zone, "dnssec"), nil)
}

// EnableDNSSEC starts signing a published zone, or cancels DisableDNSSEC. It takes effect without an
// apply, as do RollDNSSEC and DisableDNSSEC.
func (c *Client) EnableDNSSEC(ctx context.Context, zone string, r EnableDNSSEC) (*DNSSEC, error) {
	return exchange[DNSSEC](ctx, c, http.MethodPost, path("v1", "zones", zone, "dnssec", "enable"), r)
}

// RollDNSSEC starts to replace a zone's signing key.
func (c *Client) RollDNSSEC(ctx context.Context, zone string) (*DNSSEC, error) {
	return exchange[DNSSEC](ctx, c, http.MethodPost, path("v1", "zones", zone, "dnssec", "roll"), nil)
}

// DisableDNSSEC asks the parent zone to remove the DS. Signing stops once resolvers have forgotten it.
func (c *Client) DisableDNSSEC(ctx context.Context, zone string) (*DNSSEC, error) {
	return exchange[DNSSEC](ctx, c, http.MethodPost, path("v1", "zones", zone, "dnssec", "disable"), nil)
}

// RemoveDNSSECProviderKeys drops the keys of another provider once no resolver can need them.
func (c *Client) RemoveDNSSECProviderKeys(ctx context.Context, zone string) (*DNSSEC, error) {
	return exchange[DNSSEC](ctx, c, http.MethodPost, path("v1", "zones", zone, "dnssec", "remove-provider-keys"), nil)
}

// VouchDNSSEC lets the current phase end without the name servers that the control plane cannot
// check. The caller must be an operator, and name the zone by its name.
func (c *Client) VouchDNSSEC(ctx context.Context, zone string) (*DNSSEC, error) {
	return exchange[DNSSEC](ctx, c, http.MethodPost, path("v1", "dnssec", zone, "vouch"), nil)
}

// ZoneSerial describes a zone's SOA serial and its secondaries.
type ZoneSerial struct {
	Zone             string      `json:"zone" doc:"The zone's name."`
	Serial           uint32      `json:"serial,omitzero" doc:"The zone's own serial. It is absent while the serial follows the generation."`
	SignaturesExpire time.Time   `json:"signatures_expire,omitzero" doc:"When the signatures in a transfer of that serial expire."`
	Secondaries      []Secondary `json:"secondaries" doc:"The servers that get NOTIFY messages."`
}

// Secondary is what nodes have observed of a secondary server.
type Secondary struct {
	Address string `json:"address" doc:"Its address and port."`
	Serial  uint32 `json:"serial,omitzero" doc:"The highest serial that it has answered with."`
	Current bool   `json:"current" doc:"Whether that is the zone's serial."`
	Error   string `json:"error,omitempty" doc:"Why the last query or NOTIFY failed."`
}

// RaiseSerial is a request to raise a zone's serial.
type RaiseSerial struct {
	After uint32 `json:"after" doc:"The serial to exceed, such as that of the previous provider."`
}

// ZoneSerial returns a zone's serial, and those of its secondaries.
func (c *Client) ZoneSerial(ctx context.Context, zone string) (*ZoneSerial, error) {
	return get[ZoneSerial](ctx, c, path("v1", "zones", zone, "serial"), nil)
}

// RaiseSerial gives a published zone its own serial, which exceeds r.After (RFC 1982).
func (c *Client) RaiseSerial(ctx context.Context, zone string, r RaiseSerial) (*ZoneSerial, error) {
	return exchange[ZoneSerial](ctx, c, http.MethodPost, path("v1", "zones", zone, "serial"), r)
}

// DNSSecrets holds the encrypted DNSSEC and TSIG keys of a zone, which may have been deleted.
type DNSSecrets struct {
	Zone      string   `json:"zone" doc:"The zone's name."`
	Recipient string   `json:"recipient" doc:"The age recipient that the keys should be encrypted to."`
	Sealed    []string `json:"sealed" doc:"The keys, as armoured age files."`
}

// ResealDNS is a request to replace encrypted keys with other encryptions of the same keys.
type ResealDNS struct {
	Replacements map[string]string `json:"replacements" doc:"The new age files, by the files that they replace."`
}

// DNSSecrets lists the encrypted DNS keys by zone. The caller must be an operator.
func (c *Client) DNSSecrets(ctx context.Context, o PageOptions) (*Page[DNSSecrets], error) {
	return get[Page[DNSSecrets]](ctx, c, path("v1", "dns-secrets"), o.values(nil))
}

// ResealDNS replaces a zone's encrypted keys, and returns its new serial. The caller must be an operator.
func (c *Client) ResealDNS(ctx context.Context, zone string, r ResealDNS) (*ZoneSerial, error) {
	return exchange[ZoneSerial](ctx, c, http.MethodPut, path("v1", "dns-secrets", zone), r)
}
