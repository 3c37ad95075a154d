package zonedns

import (
	"net/netip"
	"strings"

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
	// Held shows a control plane that its database was restored, before the node has sent its state back.
	Held StatePosition `json:"held,omitzero" doc:"How far the node's DNS state of the zone has advanced."`
}

// StatePosition locates a state in the history of its zone.
type StatePosition struct {
	Epoch      uint64 `json:"epoch" doc:"The epoch of the state's head."`
	Generation uint64 `json:"generation" doc:"The generation of the state's head."`
	Log        Stamp  `json:"log,omitzero" doc:"The latest change of the state's log of updates."`
}

// Position returns how far s has advanced.
func (s *State) Position() StatePosition {
	return StatePosition{Epoch: s.Head.Epoch, Generation: s.Head.Generation, Log: s.Updates.Lineage.Last()}
}

// Reached reports whether s includes what a state at p has.
func (s *State) Reached(p StatePosition) bool {
	head := Head{Epoch: p.Epoch, Generation: p.Generation}
	return !head.After(s.Head.Epoch, s.Head.Generation) && s.Updates.Lineage.Has(p.Log)
}

// AuthorPrefix starts the name of a TSIG key as the author of a change or version.
const AuthorPrefix = "tsig:"

// IsUpdateAuthor reports whether a version by this author holds nothing but dynamic updates.
func IsUpdateAuthor(author string) bool {
	isEmail := strings.Contains(author, "@")
	return strings.HasPrefix(author, AuthorPrefix) && !isEmail
}
