package compare

import (
	"net"
	"testing"
)

func TestFailingResolverIsNotCalledAMissingName(t *testing.T) {
	for lookup, want := range map[*net.DNSError]string{
		{IsNotFound: true}:  "has no address",
		{IsTemporary: true}: "cannot be looked up, because the node's resolver fails",
		{IsTimeout: true}:   "cannot be looked up, because the node's resolver fails",
	} {
		if got := connectionProblem(&net.OpError{Op: "dial", Err: lookup}); got != want {
			t.Errorf("%+v: got %q, want %q", *lookup, got, want)
		}
	}
}
