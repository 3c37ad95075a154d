package nameserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zoneimport"
)

// maxTransferTime limits a whole transfer.
const maxTransferTime = 30 * time.Minute

const fixServer = "try again, or export a zone file from the provider and import that"

// A Transfer describes a full zone transfer (RFC 5936).
type Transfer struct {
	Address string // HOST:PORT
	Zone    zone.Name
	Key     *Key // optional
	// Timeout applies to connecting and to each message.
	Timeout time.Duration
	// MaxBytes limits the size of the resulting zone file.
	MaxBytes int
	// Progress is called after each message with the number of records so far.
	Progress func(records int)
}

// Run returns the zone as a zone file. It fails unless the transfer is complete.
func (t Transfer) Run(ctx context.Context) (*zoneimport.Source, error) {
	conn, err := dial(ctx, "tcp", t.Address, t.Timeout)
	if err != nil {
		err = failure("check the address and port, and that your network allows TCP to it", "cannot connect: %s", describe(err))
	}
	r := receiver{Transfer: t, src: zoneimport.Source{Name: "transfer from " + t.Address}}
	if err == nil {
		defer conn.close()
		err = r.receive(&conn.Conn)
	}
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, fmt.Errorf("transfer %s from %s: %w", t.Zone, t.Address, err)
	}
	return &r.src, nil
}

// receiver holds the state of one transfer.
type receiver struct {
	Transfer
	src      zoneimport.Source
	soa      *dns.SOA // the first record
	complete bool
}

func (r *receiver) receive(conn *dns.Conn) error {
	q := new(dns.Msg).SetAxfr(r.Zone.String() + ".")
	tsig := signer{Key: r.Key}
	request, err := q.Pack()
	if r.Key != nil {
		request, err = tsig.sign(q)
	}
	if err != nil {
		return err
	}
	_ = conn.SetWriteDeadline(time.Now().Add(r.Timeout))
	if _, err := conn.Write(request); err != nil {
		return r.interrupted(err)
	}
	for start := time.Now(); !r.complete; {
		if time.Since(start) > maxTransferTime {
			return failure(fixServer, "the transfer did not finish in %.0f minutes", maxTransferTime.Minutes())
		}
		_ = conn.SetReadDeadline(time.Now().Add(r.Timeout))
		wire, err := conn.ReadMsgHeader(nil)
		if err != nil {
			return r.interrupted(err)
		}
		m := new(dns.Msg)
		if err := m.Unpack(wire); err != nil || m.Id != q.Id || !m.Response {
			return failure("check that the address is that of a name server", "the server sent a malformed response")
		}
		if err := r.take(m); err != nil {
			return err
		}
		if r.Key != nil {
			if err := tsig.check(wire, m, r.complete); err != nil {
				return err
			}
		}
		r.Progress(len(r.src.Labels))
	}
	return nil
}

const fixAllow = "allow transfers to this machine's address at the provider, and supply a TSIG key if it requires one"

func (r *receiver) interrupted(err error) error {
	records := plural.Count(len(r.src.Labels), "record")
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return failure("try again, with a longer --timeout if the server is slow", "no response for %s, after %s", r.Timeout, records)
	case r.soa == nil:
		return failure(fixAllow, "the server closed the connection without sending the zone")
	}
	return failure(fixServer, "the transfer is incomplete: the connection closed after %s", records)
}

// take adds the records of one message.
func (r *receiver) take(m *dns.Msg) error {
	if t := m.IsTsig(); t != nil && t.Error != 0 && r.Key != nil {
		return r.Key.rejection(t)
	}
	switch {
	case m.Rcode == dns.RcodeRefused:
		return failure(fixAllow, "the server refused the transfer (REFUSED)")
	case m.Rcode == dns.RcodeNotAuth:
		return failure("check the zone's name; "+fixAllow, "the server does not have the zone or does not allow the transfer (NOTAUTH)")
	case m.Rcode == dns.RcodeNotImplemented, m.Rcode == dns.RcodeFormatError:
		return failure("export a zone file from the provider and import that", "the server does not support transfers (%s)", rcodeName(m.Rcode))
	case m.Rcode != dns.RcodeSuccess:
		return failure(fixServer, "%s", RcodeError(m.Rcode))
	case m.Truncated:
		return failure(fixServer, "the transfer is incomplete: the server truncated a message")
	case r.soa == nil && (len(m.Answer) == 0 || !isSOA(m.Answer[0], r.Zone)):
		return failure("check the zone's name; "+fixAllow, "the response does not start with the zone's SOA record")
	}
	for _, rr := range m.Answer {
		switch {
		case r.complete:
			return failure(fixServer, "the server sent records after the closing SOA record")
		case r.soa != nil && isSOA(rr, r.Zone):
			if rr.(*dns.SOA).Serial != r.soa.Serial {
				return failure(fixServer, "the zone changed during the transfer")
			}
			r.complete = true
		default:
			if err := r.add(rr); err != nil {
				return err
			}
		}
	}
	return nil
}

// add writes rr as one line of the zone file.
func (r *receiver) add(rr dns.RR) error {
	h := rr.Header()
	owner, t := zoneimport.EscapeName(h.Name), zone.RRType(h.Rrtype)
	r.src.Labels = append(r.src.Labels, owner+" "+t.String())
	data, err := zoneimport.Generic(rr)
	if err != nil {
		return failure(fixServer, "%s", err)
	}
	switch rr := rr.(type) {
	case *dns.RRSIG:
		data = `\# 0` // the import only counts signatures, which are most of a signed zone
	case *dns.SOA:
		if r.soa == nil {
			r.soa, owner = rr, "@" // with this owner, the import takes every TTL literally
		}
		data = fmt.Sprintf("%s %s %d %d %d %d %d", zoneimport.EscapeName(rr.Ns), zoneimport.EscapeName(rr.Mbox), rr.Serial, rr.Refresh, rr.Retry, rr.Expire, rr.Minttl)
	}
	ttl := h.Ttl
	if ttl > zone.MaxTTL {
		ttl = 0 // RFC 2181 §8
	}
	r.src.Text = fmt.Appendf(r.src.Text, "%s %d %s %s %s\n", owner, ttl, dns.Class(h.Class), t, data)
	if len(r.src.Text) > r.MaxBytes {
		return failure("move parts of the zone to delegated zones", "the zone exceeds the import limit of %d MiB after %s",
			r.MaxBytes>>20, plural.Count(len(r.src.Labels), "record"))
	}
	return nil
}
