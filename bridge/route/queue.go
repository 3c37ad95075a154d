package route

import (
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/bridge/session"
)

// queue holds the messages that a route has not processed yet. The zero value is empty.
type queue struct {
	all   []*session.Delivery
	bytes int
	total *atomic.Int64 // see Config.SourceQueued
}

// replace makes all the queue's content.
func (q *queue) replace(all []*session.Delivery) {
	bytes := 0
	for _, d := range all {
		bytes += weight(d)
	}
	q.all = all
	q.setBytes(bytes)
}

func (q *queue) setBytes(bytes int) {
	if q.total != nil {
		q.total.Add(int64(bytes - q.bytes))
	}
	q.bytes = bytes
}

func weight(d *session.Delivery) int { return deliveryOverhead + sizeOf(&d.Message) }

// push adds d, unless it has QoS 0 and the queue is full. Other messages are limited by their source.
// share is Config.QueueBytes. The last message may exceed it, so that one of any size gets through.
func (q *queue) push(d *session.Delivery, share func() int) bool {
	bytes := q.bytes + weight(d)
	if d.QoS == 0 {
		exceedsShare := share != nil && q.bytes > share()
		if exceedsShare || bytes > maxWaitingBytes {
			return false
		}
	}
	q.all = append(q.all, d)
	q.setBytes(bytes)
	return true
}

func (q *queue) pop() *session.Delivery {
	d := q.all[0]
	q.all[0] = nil
	q.setBytes(q.bytes - weight(d))
	switch {
	case len(q.all) > 1:
		q.all = q.all[1:]
	case cap(q.all) == 1: // a route that keeps up reuses one slot
		q.all = q.all[:0]
	default:
		q.all = nil
	}
	return d
}
