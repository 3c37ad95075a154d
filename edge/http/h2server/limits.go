package h2server

import (
	"time"

	"github.com/guardyn-edge/guardyn/edge/http/flow"
)

// Limits on what a client sends.
const (
	// maxStreams limits open streams and, separately, running handlers. A handler can outlive its
	// stream, so a reset does not make room for another one.
	maxStreams   = 128
	maxFrame     = 16 << 10
	maxSettings  = 100             // in one frame
	streamWindow = flow.BaseWindow // until it grows
	// connWindow is renewed as data arrives, so that a blocked stream delays no other. The streams'
	// windows bound the memory.
	connWindow = 64 << 20
	// maxWaitingBodies limits the data of the requests whose handlers have not started.
	maxWaitingBodies = 1 << 20

	// maxPriorityValue limits the work of parsing a priority. A longer one is ignored.
	maxPriorityValue = 256

	headerTable = 4 << 10
	// maxHeaderMemory limits the decoded headers of all requests on a connection, because HPACK lets
	// one byte stand for a whole table entry. One request of the largest size always fits.
	maxHeaderMemory = 2 << 20
)

// headLimit is the value of Config.MaxHead.
type headLimit int

// decoded limits a request's decoded headers, counted as in RFC 9113 §6.5.2. That adds 32 bytes for each
// header, so there is slack for ten.
func (l headLimit) decoded() int { return int(l) + 10*32 }

// encoded limits the header block that is read in order to reject a request.
func (l headLimit) encoded() int { return 2 * int(l) }

// Limits on output that a client has not read.
const (
	// outputSize is how far DATA frames fill the output buffer on a fast link: four full TLS records.
	outputSize = 64 << 10
	// maxBacklog is the buffer size from which headers wait too, and no handler starts.
	maxBacklog = 256 << 10
	// maxReplies limits the buffered frames that answer the client's own, such as acknowledgements.
	maxReplies = 1000
	// minProgress is how much of a blocked write the client must accept within each write timeout.
	minProgress = 4 << 10
)

const (
	// ordinaryWait is the time after which cancelling a request costs nothing. maxStreams then bounds
	// the rate, as it does for requests that get a response.
	ordinaryWait = 20 * time.Millisecond
	// farewell limits the wait for a client to see a GOAWAY frame.
	farewell = time.Second
	// hurriedFarewell limits the time to send that frame when the connection is needed for another client.
	hurriedFarewell = 100 * time.Millisecond
	// stopUploadAfter delays the reset that follows an early response (RFC 9113 §8.1). curl 7.88
	// discards a response that arrives together with it.
	stopUploadAfter = 500 * time.Millisecond
)

// Prices and earnings of a budget.
const (
	frameCost = 1
	// streamCost is the price of a stream that ends without a response, and what a response earns.
	streamCost = 10
	// A DATA frame earns dataCredit, and one more for each bytesPerCredit. That pays for the window
	// updates and pings with which clients follow it.
	dataCredit     = 4
	bytesPerCredit = 512

	// Time adds idleCredit each second, up to initialBudget.
	initialBudget = 10_000
	idleCredit    = 1000
	maxBudget     = 100_000
)

// budget limits the frames that bring a connection no closer to a response. Responses earn credit,
// so such overhead stays proportional to useful work, whichever frames a flood uses.
type budget struct {
	spent    int64 // negative if responses have earned more than initialBudget
	refilled time.Duration
}

func (b *budget) earn(n int) { b.spent = max(b.spent-int64(n), initialBudget-maxBudget) }

func (b *budget) spend(n int) { b.spent += int64(n) }

// exhausted adds the credit for the time until now, and reports whether the budget is overdrawn.
func (b *budget) exhausted(now time.Duration) bool {
	const interval = time.Second / idleCredit
	credit := (now - b.refilled) / interval
	if b.refilled += credit * interval; b.spent > 0 {
		b.spent = max(b.spent-int64(credit), 0)
	}
	return b.spent > initialBudget
}
