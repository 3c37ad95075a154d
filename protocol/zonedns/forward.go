package zonedns

import "time"

// UpdateWait is how long the response to a dynamic update waits until the node serves it.
const UpdateWait = 3 * time.Second

// UpdateTimeout is how long a node waits for the control plane to run an update.
const UpdateTimeout = UpdateWait + 2*time.Second

// UpdateResult is the control plane's response to an Update.
type UpdateResult struct {
	Rcode      int    `json:"rcode" doc:"The DNS response code."`
	Queued     bool   `json:"queued,omitzero" doc:"The update's change is stored, and nodes serve it only once it is published."`
	Epoch      uint64 `json:"epoch,omitzero" doc:"The epoch of the activation that has the update's records."`
	Generation uint64 `json:"generation,omitzero" doc:"The generation of that activation."`
	Serial     uint32 `json:"serial,omitzero" doc:"The serial of the zone's state that has the update."`
	Log        Stamp  `json:"log,omitzero" doc:"The latest change of the log of updates in that state."`
}

// Logged reports whether s, which may be nil, has the log that the update was accepted with. Serials
// cannot tell, because a restored database repeats them.
func (r UpdateResult) Logged(s *Served) bool {
	return r.Log == 0 || (s != nil && s.Updates.Lineage.Has(r.Log))
}

// Served reports whether a node with the given activation and state serves the published part of the
// update. s may be nil.
func (r UpdateResult) Served(epoch, generation uint64, s *Served) bool {
	needed := Head{Epoch: r.Epoch, Generation: r.Generation}
	hasSerial := r.Serial == 0 || (s != nil && !SerialAfter(r.Serial, s.Head.Serial))
	return !needed.After(max(epoch, 1), generation) && hasSerial && r.Logged(s)
}
