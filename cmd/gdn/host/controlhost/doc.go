// Package controlhost assembles a running control plane from its database, service, rollout
// coordinator and API server.
package controlhost
