package zonedns

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// MaxCheckAge is how long a Delegation counts as the state of a zone.
const MaxCheckAge = 24 * time.Hour

// Delegation is what a control plane has observed of the servers that resolvers can use for a zone.
// Its texts contain no address, so tenants may read them.
type Delegation struct {
	// At is when the last check began. It is zero if there was none.
	At time.Time `json:"at,omitzero"`
	// Error is why the parent's NS set is unknown. Servers is then empty.
	Error string `json:"error,omitempty"`
	// Servers has an entry for each address of each name in the parent's NS set, and in the NS sets
	// that those servers return.
	Servers []Server `json:"servers,omitempty"`
	// Omitted says which addresses the check had to leave out.
	Omitted string `json:"omitted,omitempty"`
	// StaleDS is set if the parent has a DS record, and a node or secondary serves the zone unsigned.
	StaleDS bool `json:"stale_ds,omitzero"`
	// StaleNS lists the NS records of a signed zone that would lead resolvers astray once it is
	// delegated to the nodes. It is empty if it already is.
	StaleNS []string `json:"stale_ns,omitempty"`

	// The remaining fields outlast a failed check. See Continue.

	// Known lists the servers that were last seen in the delegation.
	Known []KnownServer `json:"known,omitempty"`
	// TTL is how long resolvers may keep using those servers, in seconds.
	TTL uint32 `json:"ttl,omitzero"`
	// SettledAt is when resolvers will have forgotten every server that has left the delegation.
	SettledAt time.Time `json:"settled_at,omitzero"`
	// Faults lists the open faults. A fault ends only when a check shows its repair, or a user accepts it.
	Faults []Fault `json:"faults,omitempty"`
	// Accepted names the faulty servers that a user has accepted, until they work or leave.
	Accepted []string `json:"accepted,omitempty"`
}

// Fault is a problem of a delegation.
type Fault struct {
	Code  string    `json:"code"`
	Since time.Time `json:"since"`
	Cause string    `json:"cause"`
	// Servers names those that are at fault, if others still work.
	Servers []string `json:"servers,omitempty"`
}

// KnownServer is a name in a delegation, and whether it led to a node or a secondary.
type KnownServer struct {
	Name string `json:"name"`
	Own  bool   `json:"own,omitzero"`
}

// Finding classifies the answers from one address of a name server.
type Finding string

// The findings.
const (
	Current     Finding = "current"     // a node or secondary with the zone's current data
	Behind      Finding = "behind"      // a node or secondary with earlier data
	Foreign     Finding = "foreign"     // a server with its own copy of the zone
	Lame        Finding = "lame"        // it has no address, or does not serve the zone
	Unreachable Finding = "unreachable" // nothing is known about it
)

// Server is one address of a delegated name server.
type Server struct {
	Name    string     `json:"name"`
	Address netip.Addr `json:"address,omitzero"`
	Finding Finding    `json:"finding"`
	// Detail completes a sentence that starts with the name, unless the finding is Current.
	Detail string `json:"detail,omitempty"`
	Serial uint32 `json:"serial,omitzero"`
	// OnlyInZone is set if the zone's own NS records name the server, but the parent's do not.
	OnlyInZone bool `json:"only_in_zone,omitzero"`
	// Silent is set if an Unreachable server was queried, and had the time to respond.
	Silent bool `json:"silent,omitzero"`
	// ExpectedBy is when a server that is Behind should have caught up.
	ExpectedBy time.Time `json:"expected_by,omitzero"`

	// The remaining fields are set only while the nodes sign the zone.

	// Keys has the tags of the server's DNSKEY set, and KeyTTL its TTL in seconds.
	Keys   []uint16 `json:"keys,omitempty"`
	KeyTTL uint32   `json:"key_ttl,omitzero"`
	// Anchors are the keys with a valid signature over that set, and Signers those over the SOA.
	Anchors []uint16 `json:"anchors,omitempty"`
	Signers []uint16 `json:"signers,omitempty"`
}

// Own reports whether the server is a node or a secondary.
func (s Server) Own() bool { return s.Finding == Current || s.Finding == Behind }

// Foreign reports whether the server has a copy of the zone that is not known to come from a node.
func (s Server) Foreign() bool { return s.Finding == Foreign }

// Answered reports whether the server returned the zone's SOA record.
func (s Server) Answered() bool { return s.Own() || s.Foreign() }

// Observed reports whether the finding is a fact about the server, and not about the control plane's
// resolver or permissions.
func (s Server) Observed() bool { return s.Finding != Unreachable || s.Silent }

// DelegationState summarises a Delegation.
type DelegationState string

// The states of a delegation.
const (
	NotChecked      DelegationState = "not_checked"
	NotDelegated    DelegationState = "not_delegated"
	PartlyDelegated DelegationState = "partly_delegated"
	Delegated       DelegationState = "delegated"
)

// Names returns the names of the servers that match, without duplicates.
func (d Delegation) Names(match func(Server) bool) (names []string) {
	for _, s := range d.Servers {
		if match(s) && !slices.Contains(names, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}

// Any reports whether a server matches.
func (d Delegation) Any(match func(Server) bool) bool { return slices.ContainsFunc(d.Servers, match) }

// State is Delegated only if every server was seen with the zone's current data.
func (d Delegation) State() DelegationState {
	someNotCurrent := d.Any(func(s Server) bool { return s.Finding != Current })
	someUnreachable := d.Any(func(s Server) bool { return s.Finding == Unreachable })
	switch {
	case d.At.IsZero() || d.Error != "":
		return NotChecked
	case d.Any(Server.Own) && someNotCurrent:
		return PartlyDelegated
	case d.Any(Server.Own):
		return Delegated
	case someUnreachable:
		return NotChecked
	}
	return NotDelegated
}

// Reason gives the observations behind the state.
func (d Delegation) Reason() string {
	switch {
	case d.At.IsZero() || d.Error != "":
		return cmp.Or(d.Error, "the first check is pending")
	case len(d.Servers) == 0:
		return "the parent zone has no NS records for it"
	}
	var parts []string
	if names := d.Names(func(s Server) bool { return s.Finding == Current }); names != nil {
		parts = append(parts, "the current data is served by "+strings.Join(names, ", "))
	}
	if names := d.Names(Server.Foreign); names != nil {
		parts = append(parts, "another copy of the zone is served by "+strings.Join(names, ", "))
	}
	if faults := d.Describe(func(s Server) bool { return s.Finding != Current && !s.Foreign() }); faults != "" {
		parts = append(parts, faults)
	}
	if names := d.Names(func(s Server) bool { return s.OnlyInZone && s.Finding != Current }); names != nil {
		parts = append(parts, "only the zone's own NS records name "+strings.Join(names, ", "))
	}
	if d.Omitted != "" {
		parts = append(parts, d.Omitted)
	}
	return strings.Join(parts, "; ")
}

// Describe joins the details of the servers that match.
func (d Delegation) Describe(match func(Server) bool) string {
	var parts []string
	for _, s := range d.Servers {
		text := fmt.Sprintf("%s %s", s.Name, s.Detail)
		if match(s) && !slices.Contains(parts, text) {
			parts = append(parts, text)
		}
	}
	return strings.Join(parts, "; ")
}

// Gap says why the check does not cover every delegated server. It is empty if the check does.
func (d Delegation) Gap() string {
	if len(d.Servers) == 0 {
		return d.Reason()
	}
	return d.Describe(func(s Server) bool { return !s.Answered() })
}

// Continue adds the history in before to a new check, whose TTL must be set.
func (d *Delegation) Continue(before Delegation) {
	if d.Error != "" {
		d.Known, d.TTL, d.SettledAt = before.Known, before.TTL, before.SettledAt
		return
	}
	d.Known = d.knownServers(before.Known)
	d.SettledAt = before.SettledAt
	serverLeft := slices.ContainsFunc(before.Known, func(k KnownServer) bool { return !slices.Contains(d.Known, k) })
	switch {
	case before.SettledAt.IsZero():
		// The delegation may have changed just before the first check.
		d.SettledAt = d.At.Add(parentWait(d.TTL))
	case serverLeft:
		d.SettledAt = latest(d.SettledAt, d.At.Add(parentWait(before.TTL)))
	default:
		// Resolvers may still have the records from before a TTL was lowered.
		d.TTL = max(d.TTL, before.TTL)
	}
}

// knownServers lists the servers of a check. One that did not answer counts as unchanged.
func (d Delegation) knownServers(before []KnownServer) (known []KnownServer) {
	add := func(k KnownServer) {
		if !slices.Contains(known, k) {
			known = append(known, k)
		}
	}
	for _, s := range d.Servers {
		own, other := KnownServer{s.Name, true}, KnownServer{s.Name, false}
		onlyOwnBefore := slices.Contains(before, own) && !slices.Contains(before, other)
		if s.Own() || (!s.Answered() && onlyOwnBefore) {
			add(own)
		} else {
			add(other)
		}
	}
	return known
}

// parentWait is how long resolvers may use a record after the parent zone was seen to drop it. The
// margin lets the change reach all of the parent's servers.
func parentWait(ttl uint32) time.Duration {
	cached := seconds(min(ttl, maxCacheTTL))
	return cached + min(cached, time.Hour)
}
