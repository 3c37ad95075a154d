// Package fleettest holds the tests that run a control plane and its nodes as a simulated fleet.
//
// The scenarios share one package, because each test binary that links a fleet is large. Package
// rig builds the fleets, and package drill measures the safeguards on them.
package fleettest
