package evidence

import (
	"math"
	"strconv"

	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

// ClientBuckets is the number of buckets into which nodes hash client addresses.
const ClientBuckets = 64

// Harm needs more than minClients clients, or that many with repeatedFailures each.
const minClients, repeatedFailures = 3, 3

// ClientCounts counts failures by the bucket of their client. All nodes use the same hash, so sums
// keep the failures of one client together.
type ClientCounts [ClientBuckets]uint32

// Count adds a failure.
func (c *ClientCounts) Count(bucket uint8) { c[bucket] = min(c[bucket], math.MaxUint32-1) + 1 }

func (c *ClientCounts) combine(o *ClientCounts, op func(a, b uint64) uint64) {
	for i, n := range o {
		c[i] = uint32(min(op(uint64(c[i]), uint64(n)), math.MaxUint32))
	}
}

// Weigh returns the sum of all counts, and the part that is evidence. That part leaves out the
// heaviest client, and limits the second to the weight of the third. No client can therefore raise it
// above the failures of the others.
func (c *ClientCounts) Weigh() (all, kept uint64) {
	var first, second, third uint32
	clients := 0
	for _, n := range c {
		all, clients = all+uint64(n), clients+int(min(n, 1))
		first, second, third = max(first, n), max(second, min(first, n)), max(third, min(second, n))
	}
	if clients < minClients || clients == minClients && third < repeatedFailures {
		return all, 0
	}
	return all, all - uint64(first) - uint64(second-third)
}

// clients estimates the number of distinct clients from the number of empty buckets. The estimate
// stops growing at about 300.
func (c *ClientCounts) clients() uint64 {
	empty := 0.0
	for _, n := range c {
		if n == 0 {
			empty++
		}
	}
	return uint64(math.Round(ClientBuckets * math.Log(ClientBuckets/max(empty, 0.5))))
}

// Blame attributes failures to a change. Older nodes report none, so all their failures count.
type Blame struct {
	// Examined counts the failures that a node has examined. Clients counts those that the change
	// can have caused, and that hit a client who would otherwise have succeeded.
	Examined uint64       `json:"examined,omitzero"`
	Clients  ClientCounts `json:"clients,omitzero"`
	// Crowded counts the failures in Clients whose address all of a host's visitors share. Nodes spread
	// them over the buckets.
	Crowded uint64 `json:"crowded,omitzero"`
}

// minCrowded is the number of Crowded failures from which they are evidence.
const minCrowded = 2

// evidence is like b.Clients.Weigh, but a shared address has no heaviest client to leave out.
func (b *Blame) evidence() (all, kept uint64) {
	all, kept = b.Clients.Weigh()
	if b.Crowded >= minCrowded {
		kept = max(kept, min(b.Crowded, all))
	}
	return all, kept
}

func (b *Blame) combine(o *Blame, op func(a, b uint64) uint64) {
	b.Examined, b.Crowded = op(b.Examined, o.Examined), op(b.Crowded, o.Crowded)
	b.Clients.combine(&o.Clients, op)
}

// weigh replaces the examined failures in p with those that are evidence.
func (b *Blame) weigh(p verdict.Proportion) verdict.Proportion {
	all, kept := b.evidence()
	return verdict.Proportion{Failed: minus(p.Failed, b.Examined) + kept, Total: minus(p.Total, all-kept)}
}

// unweighed is like weigh, but does not limit the weight of a client.
func (b *Blame) unweighed(p verdict.Proportion) verdict.Proportion {
	all, _ := b.Clients.Weigh()
	p.Failed = minus(p.Failed, b.Examined) + all
	return p
}

func plus(a, b uint64) uint64  { return a + b }
func minus(a, b uint64) uint64 { return a - min(a, b) }

// RejectedKey is the key of 4xx responses other than 404 and 410 in TrafficCounts.Blame and
// TrafficSubject.Trends. Latency and changed decisions have their own keys too. For all other
// failures, the key is the Signal.
const RejectedKey = "rejected"

var latencyKeys = func() (keys [LatencySteps]string) {
	for i := range keys {
		keys[i] = string(Latency) + "_" + strconv.Itoa(i)
	}
	return keys
}()

// LatencyKey returns the key of the requests that waited at least LatencyStep(step).
func LatencyKey(step int) string { return latencyKeys[step] }

// DecisionKey returns the key of a ChangedDecision.
func DecisionKey(signal Signal, cause string) string { return string(signal) + " " + cause }
