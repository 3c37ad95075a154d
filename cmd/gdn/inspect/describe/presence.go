package describe

import (
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// Presence returns a node's presence.
func Presence(n client.Node) nodeproto.Presence { return nodeproto.Presence(n.Presence) }

// AbsentAmong returns the absent ones of the given nodes, or nil.
func AbsentAmong(nodes []client.Node) *client.Absence {
	var absent []client.AbsentNode
	lastSeenFirst := func(a, b client.Node) int { return b.LastSeen.Compare(a.LastSeen) }
	for _, n := range slices.SortedStableFunc(slices.Values(nodes), lastSeenFirst) {
		if p := Presence(n); p.Absent() {
			absent = append(absent, client.AbsentNode{Name: n.Name, Presence: string(p), Version: n.Version, Serves: nodeproto.DescribeHold(n.Hold)})
		}
	}
	if absent == nil {
		return nil
	}
	return &client.Absence{Count: len(absent), Nodes: absent}
}

// IsHeld reports whether n is on hold.
func IsHeld(n client.Node) bool { return Presence(n) == nodeproto.Held }

// PresenceWord returns a node's presence for a table, where "held" is the state of an invalid zone.
func PresenceWord(n client.Node) string {
	if IsHeld(n) {
		return "on_hold"
	}
	return string(Presence(n))
}

// LastError returns the code and message of n.LastError, which must not be nil.
func LastError(n client.Node) string {
	code := n.LastError.Code
	if nodeproto.IsHoldCode(code) {
		code = "on_hold"
	}
	return code + ": " + n.LastError.Message
}
