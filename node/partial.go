package node

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// Partial is a Prepared that may lack some TLS hosts. The agent serves it and reports the hosts,
// but votes against a coordinated rollout that introduces such a failure.
type Partial interface {
	Prepared
	// FailedHosts returns all hosts that could not be loaded, and those among them that do not
	// already fail, with the same certificate and key, in the configuration being served.
	FailedHosts() (all, introduced []FailedHost)
}

func failedHosts(p Prepared) (all, introduced []FailedHost) {
	if partial, ok := p.(Partial); ok {
		return partial.FailedHosts()
	}
	return nil, nil
}

// hostsError summarises failed hosts, or returns nil if there are none.
func hostsError(hosts []FailedHost) *AckError {
	if len(hosts) == 0 {
		return nil
	}
	message := fmt.Sprintf("%s: %s", hosts[0].Title(), hosts[0].Message)
	if len(hosts) > 1 {
		message += fmt.Sprintf(" (%d hosts failed)", len(hosts))
	}
	return &AckError{Code: nodeproto.CodeHostFailed, Message: message}
}
