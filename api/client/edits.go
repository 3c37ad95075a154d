package client

import (
	"context"
	"net/url"

	"github.com/guardyn-edge/guardyn/zone"
)

// Edit is one edit of a live zone, which is published alone or not at all. Set exactly one of Operations,
// AddSite, PutSite, RemoveSite, Settings, Checks and PoolTLS.
type Edit struct {
	Zone string `json:"zone,omitempty" doc:"The zone's name or ID. For put_site, it is the optional name of the zone to use or create. add_site and remove_site take none."`

	Operations []Operation           `json:"operations,omitempty" doc:"Set or remove records and whole objects. A single remove without contents means the only record of its set."`
	AddSite    *NewSite              `json:"add_site,omitzero" doc:"Proxy a host to its origins."`
	PutSite    *SiteEdit             `json:"put_site,omitzero" doc:"Create a site, or replace its origins and options."`
	RemoveSite string                `json:"remove_site,omitempty" doc:"Remove the site with this host."`
	Settings   map[string]string     `json:"settings,omitempty" doc:"Change single settings, given in text form by key."`
	Checks     map[string]zone.Check `json:"checks,omitempty" doc:"Declare checks by name. An empty one is removed."`
	PoolTLS    *PoolTLSEdit          `json:"pool_tls,omitzero" doc:"Change the CA or the client certificate of a pool."`

	BaseVersion *uint64  `json:"base_version,omitzero" doc:"The base_version of a dry run or a live site. The edit fails with 412 if its items have changed since."`
	DryRun      bool     `json:"dry_run,omitzero" doc:"Return the plan and its impact, or the refusal, without changing anything."`
	CheckFirst  bool     `json:"check_first,omitzero" doc:"Make the dry run, and publish only if that is quick and has no refusal or unaccepted effect. The result is that of the dry run, with the change if there is one."`
	Message     string   `json:"message,omitempty" doc:"The reason to record in the history."`
	Accept      []string `json:"accept,omitempty" doc:"The accept values of the effects that are intended."`
	WithDrafts  []string `json:"with_drafts,omitempty" doc:"The IDs of the needed_drafts of a dry run to publish with the operations."`
	Override    string   `json:"override,omitempty" doc:"An operator's reason to publish during a freeze."`
}

// SiteEdit holds the whole description of a site. To change some options, start from [Client.LiveSite].
type SiteEdit struct {
	Host    string     `json:"host"`
	Config  SiteConfig `json:"config" doc:"The site's origins and options."`
	Replace bool       `json:"replace,omitzero" doc:"Overwrite the address records and pools that are in the site's way."`
	// KnownFields is set by [Client.PublishEdit].
	KnownFields string `json:"known_fields,omitempty" doc:"The fields of config that the client knows, as in the header of a PUT. The others keep their live values."`
}

// PoolTLSEdit changes how a pool connects to its https origins. A nil field keeps its value.
type PoolTLSEdit struct {
	Pool        string  `json:"pool" doc:"The pool's name."`
	CA          *string `json:"ca,omitzero" doc:"PEM certificates to trust, or empty for the system roots. Omit it to keep the live value."`
	Certificate *string `json:"certificate,omitzero" doc:"The client certificate chain in PEM, or empty for none. Omit it to keep the live value."`
	SealedKey   string  `json:"sealed_key,omitempty" doc:"The certificate's private key as an ASCII-armoured age file."`
}

// EditResult is the outcome of an Edit. It has no change, plan or refusal if the edit is live already.
type EditResult struct {
	Change  *Change       `json:"change,omitzero" doc:"The change in the queue. Without check_first, a retry with the same Idempotency-Key returns only this."`
	Plan    *Plan         `json:"plan,omitzero" doc:"What a dry run would publish."`
	Refusal *ChangeReason `json:"refusal,omitzero" doc:"Why the edit of a dry run would be refused, whatever its author accepts."`
	Drafts  []string      `json:"drafts,omitempty" doc:"The parts whose saved edits conflict with the edit of a dry run, as a discard takes them."`

	NeededDrafts []NeededDraft `json:"needed_drafts,omitempty" doc:"The saved edits of the lists, pools and functions that new rules use."`

	Zone          string     `json:"zone,omitempty"`
	NewZone       bool       `json:"new_zone,omitzero" doc:"Whether the edit creates its zone."`
	BaseVersion   uint64     `json:"base_version" doc:"The version that the edit is based on, or 0 if nothing is published."`
	Site          *SavedSite `json:"site,omitzero" doc:"The site with the edit."`
	Access        string     `json:"access,omitempty" doc:"Who can reach the site, if it is new."`
	Warnings      []Problem  `json:"warnings,omitempty" doc:"What will not work on the site."`
	IfUnpublished string     `json:"if_unpublished,omitempty" doc:"The protections that live pages lack unless the edit of a dry run is published."`

	Revocable *Change `json:"revocable,omitzero" doc:"If the edit is live already, a change of the same site, record set or object that a bake may still roll back."`
}

// NeededDraft is the saved edit of an object that an edit begins to use.
type NeededDraft struct {
	ID   string `json:"id" doc:"The value for with_drafts. It changes with the saved object. As an accept value, it uses the live object instead."`
	Kind string `json:"kind" enum:"list,pool,function" doc:"The kind of the object."`
	Name string `json:"name" doc:"The object's name."`
	Live bool   `json:"live" doc:"Whether the object is published. If not, the edit is refused without its draft."`
}

// LiveSite is a site as it is published.
type LiveSite struct {
	Site        *SavedSite `json:"site,omitzero" doc:"The site without its saved edits. It is absent if the host is not a live site."`
	BaseVersion uint64     `json:"base_version" doc:"The live version, or 0 if nothing is published."`
}

// LiveSite returns a site without its saved edits. zoneName is optional, as in [NewSite].
func (c *Client) LiveSite(ctx context.Context, host, zoneName string) (*LiveSite, error) {
	q := url.Values{}
	if zoneName != "" {
		q.Set("zone", zoneName)
	}
	return get[LiveSite](ctx, c, path("v1", "sites", host, "live"), q)
}

// PublishEdit publishes one edit on the safe path, and saves it when it goes live. It returns and retries
// like [Client.ChangeZone].
func (c *Client) PublishEdit(ctx context.Context, e Edit) (*EditResult, error) {
	if e.PutSite != nil {
		e.PutSite = new(*e.PutSite)
		e.PutSite.Config, e.PutSite.KnownFields = encodableSite(e.PutSite.Config)
	}
	return postOnce[EditResult](ctx, c, "/v1/edits", e)
}
