// Package host holds what the control plane, edge node and bridge processes share: their version,
// their life cycle and the tuning of the garbage collector. Its subpackages assemble the processes.
package host
