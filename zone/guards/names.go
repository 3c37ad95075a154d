package guards

import (
	"strconv"

	"github.com/guardyn-edge/guardyn/zone"
)

// These words are released, and listed in the node protocol. Nodes report a refusal's cause with them, and
// a control plane of another release compares them with its own to find the protection.

// RuleName returns a name such as "custom rule 2". index starts at 0, and counts only enabled rules.
func RuleName(phase zone.Phase, index int) string {
	return string(phase) + " rule " + strconv.Itoa(index+1)
}

// FixedResponseName returns the name of a site's fixed response.
func FixedResponseName(host, path string) string { return "the fixed response of " + host + path }

// BlockedBy returns how replay describes a request that the named rule or setting refuses.
func BlockedBy(name string) string { return "blocked by " + name }

// AuthName returns the cause under which nodes report the authentication of a site or prefix.
func AuthName(host, prefix string) string { return "the auth of " + host + prefix }
