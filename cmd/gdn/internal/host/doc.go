// Package host wires Guardyn's packages together into a running control plane, edge node or bridge
// member.
package host
