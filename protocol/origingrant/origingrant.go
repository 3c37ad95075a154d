// Package origingrant reserves private address ranges, directories and sockets for workspaces. A
// [Table] and a [DirectoryRule] decide who may use them, and a node's [Gate] enforces that. Grants
// only narrow what the node allows.
package origingrant

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
	"github.com/guardyn-edge/guardyn/zone"
)

// MaxGrants is the number of grants that fit in one record of managed state.
const MaxGrants = 500

// ErrLimit means that there would be more than MaxGrants grants.
var ErrLimit = fmt.Errorf("there can be at most %d origin grants; merge ranges, remove unused grants, or grant a directory above the closed ones", MaxGrants)

// Grant lets a workspace use a range or, if Directory is set, a directory.
type Grant struct {
	Range     netip.Prefix
	Directory string
	Workspace string // ID
	// WorkspaceName is empty if the workspace was deleted. Its grant still closes the range.
	WorkspaceName string
	At            time.Time

	Terms Terms
}

// Terms qualify the grant of a directory.
type Terms struct {
	// Zone is set in an inherited grant, which records that the zone served the directory before that
	// needed a grant. It reserves nothing, and its workspace is the zone's current one.
	Zone     zone.ID
	ZoneName string
	// Revoked marks a grant that is stored only to deny access.
	Revoked bool
}

func (g Grant) inherited() bool { return g.Terms.Zone != "" }

// ParseRange parses a private range in CIDR notation, or a single address.
func ParseRange(text string) (netip.Prefix, error) {
	p, err := netip.ParsePrefix(text)
	if a, single := netip.ParseAddr(text); single == nil && a.Zone() == "" {
		p, err = netip.PrefixFrom(a, a.BitLen()), nil
	}
	switch {
	case err != nil:
		return p, errors.New("expected a range such as 10.1.0.0/16, or one address")
	case p.Addr().Is4In6():
		return p, errors.New("write an IPv4 range in IPv4 notation; it covers the mapped form too")
	case p != p.Masked():
		return p, fmt.Errorf("the range has host bits set; write %s, or %s for one address", p.Masked(), p.Addr())
	case !originguard.Restricted(p):
		return p, errors.New("the range includes public addresses, which every workspace can use; grant a private or loopback range")
	}
	return p, nil
}

// Table holds the workspaces of each granted range. It may be nil.
type Table map[netip.Prefix][]string

// NewTable returns the table of grants.
func NewTable(grants []Grant) Table {
	t := Table{}
	for _, g := range grants {
		if g.Directory == "" {
			t[g.Range] = append(t[g.Range], g.Workspace)
		}
	}
	return t
}

// Holders returns the workspaces of the narrowest granted range that contains a, or nil if there is
// no such range.
func (t Table) Holders(a netip.Addr) (workspaces []string) {
	switch a = a.Unmap().WithZone(""); a { // a connection to an unspecified address reaches loopback
	case netip.IPv4Unspecified():
		a = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	case netip.IPv6Unspecified():
		a = netip.IPv6Loopback()
	}
	bits := -1
	for p, holders := range t {
		if p.Bits() > bits && p.Contains(a) {
			bits, workspaces = p.Bits(), holders
		}
	}
	return workspaces
}

// Denies reports whether a is granted, but not to workspace.
func (t Table) Denies(a netip.Addr, workspace string) bool {
	holders := t.Holders(a)
	return holders != nil && !slices.Contains(holders, workspace)
}

// Encode returns t as the value of a managed record.
func (t Table) Encode() map[string]string {
	value := map[string]string{}
	for p, holders := range t {
		value[p.String()] = strings.Join(holders, " ")
	}
	return value
}

// Decode reverses Encode. It ignores keys that are not ranges, which later releases may add.
func Decode(value map[string]string) Table {
	t := Table{}
	for key, holders := range value {
		if p, err := netip.ParsePrefix(key); err == nil {
			t[p] = strings.Split(holders, " ")
		}
	}
	return t
}
