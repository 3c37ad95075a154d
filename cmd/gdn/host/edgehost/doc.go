// Package edgehost assembles a running edge node from its configuration agent, rollout member,
// health checks and DNS, HTTP and admin servers.
package edgehost
