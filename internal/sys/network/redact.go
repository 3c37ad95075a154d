package network

import (
	"net"
	"strings"
)

// Redact returns the text of err without the addresses of its connection or resolver, for readers
// who must not learn about this machine's network.
func Redact(err error) string {
	var causes []error
	switch e := err.(type) {
	case *net.OpError:
		return Redact(e.Err)
	case *net.DNSError:
		if e.IsNotFound {
			return "lookup " + e.Name + ": no such host"
		}
		return "lookup " + e.Name + ": the resolver failed" // e.Err can hold addresses too
	case interface{ Redacted() string }:
		return e.Redacted()
	case interface{ Unwrap() error }:
		causes = []error{e.Unwrap()}
	case interface{ Unwrap() []error }:
		causes = e.Unwrap()
	}
	text := err.Error()
	for _, cause := range causes {
		if cause != nil {
			text = strings.Replace(text, cause.Error(), Redact(cause), 1)
		}
	}
	return text
}
