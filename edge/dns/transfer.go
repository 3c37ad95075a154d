package dns

import (
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

const (
	// maxTransfers and maxZoneTransfers limit concurrent transfers.
	maxTransfers     = 16
	maxZoneTransfers = 4
	// transferQueueTimeout limits the wait for one of those slots.
	transferQueueTimeout = 8 * time.Second
	// headTimeout limits the wait for a zone's head and its content to agree.
	headTimeout = 2 * time.Second
	// transferTimeout limits a whole transfer. Each of its messages has Config.IdleTimeout.
	transferTimeout = 30 * time.Minute
	// transferMessageSize is where a message ends. Compression pointers reach no further.
	transferMessageSize = maxPointer + 1
)

// checkTransfer validates an AXFR or IXFR query for a zone that has a State, and sets r.task if the
// whole zone must be sent. It returns true if the answer is the zone's SOA.
func (r *responder) checkTransfer(via transport, atApex bool, serial uint32) (soa bool) {
	switch q := &r.query; {
	case r.transaction == nil:
		r.reject(mdns.RcodeRefused, zonedns.TransferRefused, "a transfer needs a TSIG key")
	case !r.transaction.key.Transfer:
		r.reject(mdns.RcodeRefused, zonedns.TransferRefused, "the key does not allow transfers")
	case !atApex: // RFC 5936 §2.2.1
		r.reject(mdns.RcodeNotAuth, zonedns.TransferRefused, "the name is not the apex of a zone")
	case q.qtype == mdns.TypeAXFR && via == overUDP:
		r.reject(mdns.RcodeRefused, zonedns.TransferRefused, "AXFR needs TCP")
	case q.qtype == mdns.TypeIXFR && q.serial == 0:
		r.reject(mdns.RcodeFormatError, zonedns.TransferRefused, "IXFR needs a SOA in the authority section")
	case q.qtype == mdns.TypeIXFR && (via == overUDP || !zonedns.SerialAfter(serial, binary.BigEndian.Uint32(q.message[q.serial:]))):
		r.event = zonedns.TransferSOA // RFC 1995 §2
		return true
	default:
		r.task = transferTask
	}
	return false
}

// transfer sends r's zone (RFC 5936), which also answers IXFR (RFC 1995 §4). send must not keep its
// argument. It returns the last message, which is an error response if the transfer cannot start or
// continue, or nil if the client is gone.
func (s *Server) transfer(r *responder, send func([]byte) error) (last []byte) {
	fail := func(reason string) []byte {
		r.message.begin(&r.query, r.message.buf, tcpSize)
		r.reject(mdns.RcodeServerFailure, zonedns.TransferFailed, reason)
		r.now = s.config.Now()
		return r.finish()
	}
	queued, cancel := context.WithTimeout(s.ctx, transferQueueTimeout)
	defer cancel()
	if !s.transfers.await(queued, tenantOf(r.served)) {
		return fail("too many transfers; try again later")
	}
	defer s.transfers.release(tenantOf(r.served))
	records, err := s.awaitContents(r)
	if err != nil {
		return fail(err.Error())
	}

	m, c, end := &r.message, new(compressor), time.Now().Add(transferTimeout)
	start := func() {
		m.begin(&r.query, m.buf, tcpSize)
		m.authoritative = true
		c.reset(m.buf)
	}
	finish := func() []byte {
		m.buf, r.now = c.out, s.config.Now()
		return r.finish()
	}
	var soa []byte
	add := func(record []byte) error {
		if m.counts[answerSection] > 0 && len(c.out)+len(record) > transferMessageSize {
			if s.isClosing() || time.Now().After(end) {
				return errors.New("the node is stopping, or the transfer took too long")
			}
			if send(finish()) != nil {
				return errClientGone
			}
			r.transaction.prior = r.transaction.mac
			start()
		}
		if len(c.out)+len(record) > r.query.room {
			return errors.New("a record does not fit in a signed message")
		}
		c.addRecord(record, 0)
		m.counts[answerSection]++
		return nil
	}
	start()
	for record := range records {
		if soa == nil {
			soa = slices.Clone(record)
		}
		if err = add(record); err != nil {
			break
		}
	}
	if err == nil {
		err = add(soa)
	}
	switch {
	case errors.Is(err, errClientGone):
		r.event = zonedns.TransferFailed
		return nil
	case err != nil:
		return fail(err.Error())
	}
	r.event = zonedns.TransferSent
	return finish()
}

var errClientGone = errors.New("the client does not read")

// awaitContents returns the records of r's zone. A new head normally arrives just before or after
// its snapshot, so it waits briefly for the two to agree.
func (s *Server) awaitContents(r *responder) (iter.Seq[[]byte], error) {
	ctx, cancel := context.WithTimeout(s.ctx, headTimeout)
	defer cancel()
	for used := r.transaction.key; ; {
		changed := s.config.State.Changed()
		z, offset := s.config.Live.Load().ZoneForWire(r.query.name)
		if z == nil || offset != 0 {
			return nil, errors.New("the zone has been removed")
		}
		served := s.config.State.Get(z.Apex())
		if key := accessKey(z, served, used.Name, s.config.Now()); key == nil || key.Created != used.Created {
			return nil, errors.New("the key has been revoked")
		}
		records, err := s.config.contents(served)
		if err == nil {
			return records, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, err
		}
	}
}
