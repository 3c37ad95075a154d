package fleet

import (
	"net/netip"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// AllowListsOf returns the allow-lists that a node has reported, or nil.
func AllowListsOf(n *model.Node) *nodeproto.AllowLists {
	if b := model.BuildOf(n); b != nil {
		return b.Allows
	}
	return nil
}

// AllowsPath reports whether a directory or socket is in one of the listed directories.
func AllowsPath(lists *nodeproto.AllowLists, path string) bool {
	return slices.ContainsFunc(lists.Files, func(root string) bool { return filename.Within(path, root) })
}

// AllowsOrigin reports whether the control plane's own list allows an address.
func (s *Nodes) AllowsOrigin(a netip.Addr) bool { return originguard.Check(a, s.allowedOrigins) == nil }

// fleetAllowLists returns the control plane's origins, and the directories that any of the nodes allows.
func (s *Nodes) fleetAllowLists(nodes []NodeReport) nodeproto.AllowLists {
	all := nodeproto.AllowLists{Origins: s.allowedOrigins}
	for _, n := range nodes {
		if own := AllowListsOf(&n.Node); own != nil {
			all.Files = append(all.Files, own.Files...)
		}
	}
	slices.Sort(all.Files)
	all.Files = slices.Compact(all.Files)
	return all
}

// notAllowed returns the entries of the fleet's lists that a node's own do not cover. own may be nil.
func notAllowed(fleet nodeproto.AllowLists, own *nodeproto.AllowLists) (missing []string) {
	if own == nil {
		return nil
	}
	for _, wanted := range fleet.Origins {
		covers := func(p netip.Prefix) bool { return p.Bits() <= wanted.Bits() && p.Contains(wanted.Addr()) }
		if !slices.ContainsFunc(own.Origins, covers) {
			missing = append(missing, nodeproto.FormatRanges([]netip.Prefix{wanted}))
		}
	}
	for _, root := range fleet.Files {
		if !AllowsPath(own, root) {
			missing = append(missing, root)
		}
	}
	return missing
}
