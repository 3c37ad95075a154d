package dns

import (
	"encoding/binary"
	"strconv"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/protocol/reachcheck"
)

// versionSet encodes v's version, generation and content hash.
func versionSet(v *edge.View) rrset.Set {
	return chaosText(
		"version="+strconv.FormatUint(v.Version(), 10),
		"generation="+strconv.FormatUint(v.Generation(), 10),
		"content_hash="+v.ContentHash(),
	)
}

// answerCheck answers the query by which a control plane tells a node from another provider, whose
// SOA record can be identical. It returns false for any other query.
func (r *responder) answerCheck(v *edge.View) bool {
	q := &r.query
	z, offset := v.ZoneForWire(q.name)
	if z == nil || offset == 0 || q.qtype != mdns.TypeTXT {
		return false
	}
	if string(q.name[1:offset]) != reachcheck.Token {
		return false
	}
	r.message.authoritative = true
	response := reachcheck.Response(string(z.Config.ID), z.Config.Name.String())
	r.message.addSet(answerSection, chaosText(response), headerLen)
	return true
}

// chaosText encodes a CHAOS TXT record with TTL 0 for the queried name.
func chaosText(values ...string) rrset.Set {
	var text []byte
	for _, s := range values {
		text = append(append(text, byte(len(s))), s...)
	}
	data := []byte{0xc0, headerLen, 0, byte(mdns.TypeTXT), 0, byte(mdns.ClassCHAOS), 0, 0, 0, 0}
	data = binary.BigEndian.AppendUint16(data, uint16(len(text)))
	return rrset.Set{Data: append(data, text...), Count: 1}
}
