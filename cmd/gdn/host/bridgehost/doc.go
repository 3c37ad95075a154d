// Package bridgehost assembles a running bridge member from its configuration source, cohort store
// and sessions.
package bridgehost
