package client

import (
	"context"
	"net/http"
	"time"
)

// Delegation is what a control plane has observed of the name servers that resolvers can use for a zone.
type Delegation struct {
	State     string            `json:"state" enum:"delegated,partly_delegated,not_delegated,not_checked" doc:"Whether all, some or none of the servers have the zone's current data."`
	Reason    string            `json:"reason" doc:"What was observed, or why the zone was not checked."`
	CheckedAt time.Time         `json:"checked_at,omitzero" doc:"When the check began."`
	Servers   []DelegatedServer `json:"servers" doc:"Each address of each name server in the parent's NS set and in the zone's own."`
	Problems  []string          `json:"problems,omitempty" doc:"The codes of the delegation's open problems."`
}

// DelegatedServer is one address of a name server in a delegation.
type DelegatedServer struct {
	Name    string `json:"name" doc:"The name server's name."`
	Address string `json:"address,omitempty" doc:"Its address. Only operators see a private one."`
	Finding string `json:"finding" enum:"current,behind,foreign,lame,unreachable" doc:"current and behind describe a node or secondary. A foreign server has another copy of the zone, and a lame one has none."`
	Serial  uint32 `json:"serial,omitzero" doc:"The serial that it answered with."`

	OnlyInZone bool `json:"only_in_zone,omitzero" doc:"Whether the zone's own NS records name it, but the parent's do not."`
}

// CheckDelegation has the control plane query the name servers that a zone's parent delegates to.
func (c *Client) CheckDelegation(ctx context.Context, zone string) (*Delegation, error) {
	return get[Delegation](ctx, c, path("v1", "zones", zone, "delegation"), nil)
}

// AcceptDelegation ends the problems of a zone that has lost its delegation, a name server or its DS
// record on purpose. It returns the last check.
func (c *Client) AcceptDelegation(ctx context.Context, zone string) (*Delegation, error) {
	return exchange[Delegation](ctx, c, http.MethodPost, path("v1", "zones", zone, "delegation", "accept"), nil)
}
