package zonedns

// Event is something that a node's DNS server counts.
type Event uint8

// The events. The zero Event is not counted.
const (
	_ Event = iota

	CookieValid  // a query had a valid server cookie
	CookieIssued // a query had only a client cookie, or an invalid server cookie

	BadKey       // an unknown, revoked or expired TSIG key
	BadSignature // a wrong MAC
	BadTime
	BadTruncation
	BadRecord // a malformed or misplaced TSIG record

	TransferSent    // a whole zone
	TransferSOA     // the single SOA of an IXFR
	TransferRefused // no key that allows transfers
	TransferFailed

	NotifyAcknowledged
	NotifyFailed

	UpdateApplied
	UpdateRejected // by the control plane
	UpdateRefused  // no key that allows updates
	UpdateFailed
	UpdateRepeated // a retransmission or replay, which got the first response

	NumEvents
)

// Counts holds a total for each Event.
type Counts [NumEvents]uint64
