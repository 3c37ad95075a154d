// Package api serves the control plane's HTTP API, for users and for nodes. [Handler] authenticates
// each request, and passes it to a controlplane.Plane. Package api/client has the messages.
package api
