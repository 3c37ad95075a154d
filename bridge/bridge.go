// Package bridge defines the interfaces between the parts of the message bridge. The host controls
// the data path through Runner. The data path uses Leases to decide which member holds an exclusive
// session.
package bridge

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/document"
)

// Runner runs a document's sessions and routes on this member. A new Runner is idle. The host never
// calls Prepare, Swap, Discard, Drain and Stop concurrently. Status may be called at any time and
// does not block.
type Runner interface {
	// Prepare builds the new and changed sessions and routes of d without affecting the running
	// ones. It reads credentials and certificates, expands {member} and compiles routes. For a
	// change, it checks new dead-letter files and listening addresses. It does not connect, serve or
	// write. The error joins all problems found. At most one Prepared is outstanding at a time.
	Prepare(ctx context.Context, d *document.Document) (Prepared, error)

	// Status returns the status of each running session and route.
	Status() Status

	// Harm describes each route that the running trial has harmed. healthyFor is how much of the
	// soak period has passed. Weaker evidence is sufficient near the end of it.
	Harm(soak, healthyFor time.Duration) []string

	// Confirm ends the trial. Routes then process their held messages as usual.
	Confirm()

	// Drain stops intake on every session. It waits until each in-flight message is delivered or
	// dead-lettered, and acknowledged to its source. If ctx ends first, the error describes the
	// remaining messages, which their sources will redeliver. Sessions stay connected, but accept
	// no messages until the next Swap. Intake may first continue while messages wait that their
	// sources would not redeliver.
	Drain(ctx context.Context) error

	// Stop disconnects all sessions, releases all leases and waits for all goroutines. Prepare and
	// Swap may then be called again. After an error the shutdown may be incomplete, and the process
	// must exit so that it does not compete for another member's session.
	Stop(ctx context.Context) error
}

// Prepared is a document that has been built but is not running. Call one of its methods, once.
type Prepared interface {
	// Swap activates the document. It drains and stops changed and removed sessions and routes,
	// then starts the new ones. Unchanged ones stay connected and lose no messages. Swap does not
	// wait for sessions to connect; use Status for that. It respects ctx. On error, the previous
	// document keeps running.
	Swap(ctx context.Context) error

	// SwapOnTrial is like Swap, but changed routes hold failed messages unacknowledged. A Swap
	// before Runner.Confirm reverts the trial and passes those messages to the restored routes.
	SwapOnTrial(ctx context.Context) error

	// Discard releases the prepared resources without activating the document.
	Discard()
}

// Status describes the sessions and routes running on this member.
type Status struct {
	Digest   document.Digest // identifies the running document; empty if idle
	Sessions []SessionStatus // sorted by id
	Routes   []RouteStatus   // sorted by id
	// Loss describes a recent loss that no running session or route accounts for, such as the
	// messages of a removed route. It also names the file with failed messages that had no dead_letter.
	Loss string
}

// SessionState is the connection state of a session.
type SessionState string

// Session states.
const (
	Connecting SessionState = "connecting" // includes reconnecting and backing off
	Connected  SessionState = "connected"
	Standby    SessionState = "standby"  // another member holds the exclusive session
	Stopping   SessionState = "stopping" // shutting down, or intake is stopped
)

// SessionStatus describes the state and health of one session.
type SessionStatus struct {
	ID        string        `json:"id"`
	Kind      document.Kind `json:"kind"`
	State     SessionState  `json:"state"`
	Since     time.Time     `json:"since"` // when State last changed
	LastError string        `json:"last_error,omitzero"`
	// Refused is true if the latest attempt to connect failed in a way that a retry cannot fix, such as
	// a wrong password or an untrusted certificate.
	Refused       bool                 `json:"refused,omitzero"`
	Connects      uint64               `json:"connects"` // since the session started
	Exclusive     bool                 `json:"exclusive,omitzero"`
	Holder        string               `json:"holder,omitzero"` // the member that holds an exclusive session, if known
	Subscriptions []SubscriptionStatus `json:"subscriptions,omitzero"`

	Unmatched uint64 `json:"unmatched,omitzero"` // messages dropped because no route reads from the session
	Lost      uint64 `json:"lost,omitzero"`      // times that the broker had discarded the durable session
	Overflows uint64 `json:"overflows,omitzero"` // reports that its queue or stream may have dropped messages
	// Loss describes a recent loss of messages. It degrades the member, but does not affect
	// Converged, which would fail the rollout that repairs the cause.
	Loss string `json:"loss,omitzero"`

	// Converged is true if the session is connected with every subscription granted as requested,
	// or is on standby as expected. Otherwise Detail gives the reason.
	Converged bool   `json:"converged"`
	Detail    string `json:"detail,omitzero"`
}

// SubscriptionStatus is the broker's response to one subscription request.
type SubscriptionStatus struct {
	Filter  string `json:"filter"`
	Asked   int    `json:"asked_qos"`
	Granted int    `json:"granted_qos"` // -1 if pending or rejected
	Error   string `json:"error,omitzero"`
	Refused bool   `json:"refused,omitzero"` // the broker does not permit or support it

	// Route and Backlog are set for a JetStream consumer that is being read. Backlog counts the
	// messages that the server has not delivered yet.
	Route   string `json:"route,omitzero"`
	Backlog uint64 `json:"backlog,omitzero"`
	// Late is true while messages wait in that backlog for 30 seconds or more.
	Late bool `json:"late,omitzero"`
}

// RouteStatus describes the traffic and health of one route. The counters continue across changes
// that keep its ID.
type RouteStatus struct {
	ID         string    `json:"id"`
	Since      time.Time `json:"since"` // when the route started
	Taken      uint64    `json:"taken"`
	Filtered   uint64    `json:"filtered"`   // did not pass the filter
	Failed     uint64    `json:"failed"`     // filter errors, such as a non-JSON payload
	Delivered  uint64    `json:"delivered"`  // confirmed by the target
	Refused    uint64    `json:"refused"`    // permanently rejected by the target or a transform
	Looped     uint64    `json:"looped"`     // dropped by loop detection
	Retried    uint64    `json:"retried"`    // attempts that the target did not confirm
	Expired    uint64    `json:"expired"`    // expired before the target accepted them
	Oversized  uint64    `json:"oversized"`  // too large to receive
	Downgraded uint64    `json:"downgraded"` // delivered at a lower QoS or without the retain flag
	Overflowed uint64    `json:"overflowed"` // QoS 0 messages dropped because the queue was full
	Unmatched  uint64    `json:"unmatched"`  // delivered by an MQTT broker, but outside from.topic
	InFlight   int       `json:"in_flight"`
	Waiting    int       `json:"waiting,omitzero"` // received, and queued behind those in flight
	Held       int       `json:"held"`             // unacknowledged until the trial is decided
	Stalled    int       `json:"stalled"`          // in flight and overdue
	LastError  string    `json:"last_error,omitzero"`

	// OldestAgeMillis is how long ago the oldest message in flight, waiting or held was received.
	OldestAgeMillis int64 `json:"oldest_age_ms,omitzero"`
	// TrialLetters counts the dead letters that the running trial has caused. A revert does not
	// forward them.
	TrialLetters int `json:"trial_letters,omitzero"`

	// Converged is true if the route's sessions have converged, no message is stalled, late or was
	// recently lost, and its failure rate has not risen by more than the health margin since the
	// last swap. Otherwise Detail gives the reason.
	Converged bool   `json:"converged"`
	Detail    string `json:"detail,omitzero"`
}

// Leases provides the leases of exclusive sessions, shared by all members of the cohort. id is a
// session's ID, or has the same form and stands for a client ID at a broker. A holder's name is its
// member ID plus a random suffix. Fencing tokens only increase.
type Leases interface {
	Session(id string) (barrier.Leases, error)
}
