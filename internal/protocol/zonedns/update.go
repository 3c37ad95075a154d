package zonedns

import (
	"net/netip"

	"github.com/guardyn-edge/guardyn/zone"
)

// Update is a dynamic update (RFC 2136) whose signature a node has verified.
type Update struct {
	Zone zone.Name `json:"zone" doc:"The name of the zone."`
	// Key and Created identify the AccessKey that signed the message.
	Key     zone.Name `json:"key" doc:"The name of the TSIG key."`
	Created Stamp     `json:"created" doc:"The stamp of the TSIG key."`
	// Message is what the key signed: the UPDATE with its original ID, and without its TSIG record.
	Message []byte     `json:"message" doc:"The UPDATE message without its TSIG record, in base64."`
	From    netip.Addr `json:"from" doc:"The address of the client."`
	MAC     []byte     `json:"mac,omitzero" doc:"The MAC of the TSIG record, in base64. It identifies copies of the message."`
}
