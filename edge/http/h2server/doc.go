// Package h2server implements the data plane's HTTP/2 server (RFC 9113). It uses
// golang.org/x/net/http2 for framing and HPACK, and has its own connection loop.
//
// One goroutine reads each connection, and never waits for a write. Handlers run on reused worker
// goroutines, and append frames to the connection's output buffer. The last of them to finish
// usually sends that buffer, so several small responses share a TLS record and a system call.
//
// As in package http1, a handler must parse the path and query from [http.Request.RequestURI], and
// learns of a cancelled request from [Stream.OnLeave] instead of the request's context. The server
// resets malformed requests (RFC 9113 §8.1.1) and discards request trailers. It never pushes.
//
// It follows the priorities of RFC 9218: turns.go orders the responses, and pace.go keeps the queue
// behind that decision short.
//
// The constants in limits.go bound the memory and CPU time that a connection can take.
package h2server
