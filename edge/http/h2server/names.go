package h2server

import "github.com/guardyn-edge/guardyn/edge/http/fieldtext"

// wireName converts a response header's name. ok is false if HTTP/2 cannot carry that header.
func wireName(name string) (wire string, ok bool) {
	wire, valid := fieldtext.Lower(name)
	return wire, valid && !connectionSpecific(wire)
}

// connectionSpecific reports whether HTTP/2 forbids a header (RFC 9113 §8.2.2).
func connectionSpecific(wire string) bool {
	switch wire {
	case "connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade":
		return true
	}
	return false
}
