package dns

import (
	"bytes"
	"encoding/binary"
	"net/netip"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/internal/syntax/svcb"
	"github.com/guardyn-edge/guardyn/zone"
)

// packedHeader is the length of a record in an rrset.Set before its RDATA.
const packedHeader = 12

// bindings holds the buffers for HTTPS and SVCB answers.
type bindings struct {
	data []byte
	name [rrset.MaxName]byte
}

// served returns the form of an HTTPS or SVCB set that neither reveals nor bypasses a proxied origin.
// It runs for each query, because wildcards and other zones decide which names are proxied. The
// result is valid until the next call.
func (b *bindings) served(v *edge.View, q *query, owner []byte, set rrset.Set) rrset.Set {
	proxied := func(name []byte) ([]netip.Addr, bool) { return b.proxied(v, name) }
	return b.rewrite(svcb.NewService(q.name, owner, q.qtype == mdns.TypeHTTPS, proxied), set, proxied)
}

func (b *bindings) rewrite(service svcb.Service, set rrset.Set, proxied svcb.Proxied) (out rrset.Set) {
	out.Data = b.data[:0]
	for rest := set.Data; len(rest) > 0; {
		var record []byte
		record, rest = cutRecord(rest)
		start := len(out.Data)
		data, changes := service.Append(append(out.Data, record[:packedHeader]...), record[packedHeader:], proxied)
		binary.BigEndian.PutUint16(data[start+packedHeader-2:], uint16(len(data)-start-packedHeader))
		if out.Data = data[:start]; !changes.Omitted() && !hasRecord(out.Data, data[start:]) {
			out.Data, out.Count = data, out.Count+1
		}
	}
	if cap(out.Data) <= tcpSize {
		b.data = out.Data
	}
	return out
}

func cutRecord(data []byte) (record, rest []byte) {
	end := packedHeader + int(binary.BigEndian.Uint16(data[packedHeader-2:]))
	return data[:end], data[end:]
}

// hasRecord finds records that became equal when their parameters were removed (RFC 2181 §5). Like
// addTargets, it limits the search, which takes quadratic time.
func hasRecord(data, record []byte) bool {
	for i := 0; i < maxTargets && len(data) > 0; i++ {
		var other []byte
		if other, data = cutRecord(data); bytes.Equal(other, record) {
			return true
		}
	}
	return false
}

// anyRecord stands in for the record of an alias whose TTL does not matter.
var anyRecord zone.Record

// proxied implements svcb.Proxied. It follows name in the same way as an alias to it.
func (b *bindings) proxied(v *edge.View, name []byte) ([]netip.Addr, bool) {
	if origins, ok := b.proxiedFor(v, name, mdns.TypeA); ok {
		return origins, true
	}
	return b.proxiedFor(v, name, mdns.TypeAAAA) // it may have its own alias
}

func (b *bindings) proxiedFor(v *edge.View, name []byte, rrtype uint16) ([]netip.Addr, bool) {
	f := v.Flatten(&rrset.Alias{Record: &anyRecord, Target: name}, rrtype, &b.name)
	z, offset := v.ZoneForWire(f.Name)
	if z == nil {
		return nil, false
	}
	m := z.Records.Match(f.Name[:offset])
	origin, ok := z.Records.Origin(m.Node)
	return origin.Addresses, ok && (m.Kind == rrset.Exact || m.Kind == rrset.Wildcard)
}
