// Package api is a node's side of the node protocol over HTTP. [NodeClient] is the source for
// package node. Tools for users call package api/client instead.
package api
