// Package api implements the control plane's HTTP API. It contains the request and response types,
// a [Handler] backed by a controlplane.Plane, and a [NodeClient] for edge
// nodes.
package api
