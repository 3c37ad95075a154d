package zone

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/miekg/dns"
)

// record reads an entry as a record: [owner] [TTL] [class] type RDATA, TTL and class in either
// order.
func (f *fileReader) record(e entry) {
	words := e.words
	switch {
	case f.isTSIG(e):
		f.note("left out TSIG")
		return
	case !e.indented:
		f.takeOwner(f.translateRootOwner(words[0]))
		words = words[1:]
	case !f.ownerSet:
		f.report(e.line, words[0].column, "the first record has no name to inherit; write @ for the zone itself")
		f.ownerSet = true
	}
	words, ttl, haveTTL := f.ttlAndClass(words)
	if len(words) == 0 || words[0].quoted {
		f.report(e.line, 0, "the record type is missing")
		return
	}
	awsAlias := words[0].isKeyword("AWS")
	if awsAlias {
		ttl, haveTTL = DefaultTTL, true // a Route 53 alias has no TTL, and cli53 writes a placeholder
	}
	if words = f.translate(e, words); words == nil {
		return
	}
	t, err := ParseRRType(words[0].text)
	if err != nil {
		if e.indented && words[0] == e.words[0] && len(words) > 2 {
			err = fmt.Errorf("%w; if this is the record's name, remove the space before it", err)
		}
		f.report(words[0].line, words[0].column, "%s", err)
		return
	}
	if !haveTTL {
		ttl = f.inheritTTL(e, t, words[1:])
	}
	if t == TypeSOA {
		f.inspectSOA(e, words[1:])
		f.takeSOA(e, words, ttl)
		return
	}
	if f.skipSignature(e, t) {
		return
	}
	content, ok := f.content(t, words[0], words[1:])
	if !ok || f.owner.IsZero() || ttl == noTTL {
		return
	}
	rec := Record{Name: f.owner, Type: t, Content: content, TTL: ttl, ZeroTTL: ttl == 0}
	if !rec.Name.Under(f.zone) {
		f.outside = cmp.Or(f.outside, lineRecord{Record: rec, line: e.line})
		f.warn(e.line, "out_of_zone", "left out %s %s, which is outside the zone %s", rec.Name, t, f.zone)
		return
	}
	f.inspectContent(e, t, words[1:])
	rec.Proxied = t.Proxiable() && f.proxied(e)
	if rec.Proxied && f.typedAliases && t == TypeALIAS {
		rec.Content = lastWord(rec.Content) // a proxied name has both types
	}
	if t == TypeCNAME {
		f.translateCloudflareCNAME(e, &rec)
	}
	standby := f.inspectRouting(e, rec)
	pending := lineRecord{Record: rec, line: e.line}
	if !awsAlias {
		pending.undotted = f.undotted(t, words[1:])
	}
	switch {
	case standby:
		if f.hasRoom(e.line, rec, len(f.standbys)) {
			f.standbys = append(f.standbys, pending)
		}
	case pending.undotted != nil:
		if f.hasRoom(e.line, rec, len(f.undottedRecords)) {
			f.undottedRecords = append(f.undottedRecords, pending)
		}
	default:
		f.add(e.line, rec)
	}
}

// ttlAndClass consumes the words between the owner and the type.
func (f *fileReader) ttlAndClass(words []word) (rest []word, ttl uint32, haveTTL bool) {
	for haveClass := false; len(words) > 0 && !words[0].quoted; words = words[1:] {
		w := words[0]
		if !haveTTL && digit(w.text[0]) {
			ttl = f.parseTTL(w)
			f.lastTTL, f.lastTTLLost, haveTTL = ttl, ttl == noTTL, true
		} else if class, ok := parseClass(w.text); ok && !haveClass {
			if class != dns.ClassINET {
				f.report(w.line, w.column, "class %s: only IN is supported", strings.ToUpper(w.text))
			}
			haveClass = true
		} else if w.isAge() {
			f.note("ignored the [AGE:n] timestamp of a dynamic record, which now never expires")
		} else {
			break
		}
	}
	return words, ttl, haveTTL
}

// inheritTTL returns the TTL of a record that states none, or noTTL after an error.
func (f *fileReader) inheritTTL(e entry, t RRType, rdata []word) uint32 {
	switch {
	case f.ttlLost:
	case f.ttl != noTTL:
		return f.ttl
	case f.lastTTLLost:
	case f.lastTTL != noTTL:
		return f.lastTTL
	case t == TypeSOA && len(rdata) > 0:
		f.note("used the SOA minimum as the default TTL")
		minimum, err := fileDuration(rdata[len(rdata)-1].text) // takeSOA reports the error
		f.ttl, f.ttlLost = minimum, err != nil
		return minimum
	default:
		f.report(e.line, 0, "the record has no ttl, and there is neither a $TTL nor a ttl before it; add a ttl to the record or a $TTL line above it")
	}
	return noTTL
}

// add stores rec unless it is a duplicate.
func (f *fileReader) add(line int, rec Record) {
	if err := rec.settle(); err != nil {
		f.reportAll(word{line: line}, err)
		return
	}
	key := recordKey{rec.Name, rec.Type, rec.Content}
	if i, ok := f.seen[key]; ok {
		switch old := f.records[i]; {
		case old.Proxied != rec.Proxied:
			f.report(line, 0, "duplicate of an earlier record, but only one of them is proxied; remove one")
		case old.EffectiveTTL() != rec.EffectiveTTL():
			f.warn(line, "duplicate_record", "left out this duplicate of %s, which already has ttl %d; remove one of them", rec.Label(f.zone), old.EffectiveTTL())
		case rec.Type != TypeALIAS:
			f.note("left out an exact duplicate")
		}
		return
	}
	if !f.joinAliases(rec) && f.hasRoom(line, rec, len(f.records)) {
		f.seen[key] = len(f.records)
		f.records, f.lines = append(f.records, rec), append(f.lines, line)
	}
}

// hasRoom reports whether rec may join a list of n records. If not, reading stops.
func (f *fileReader) hasRoom(line int, rec Record, n int) bool {
	switch {
	case f.full:
	case n >= MaxFileRecords:
		f.report(line, 0, "the file has more than %d records; the rest was not read", MaxFileRecords)
		f.full = true
	case f.admit != nil:
		f.refusal = f.admit(rec, n+1)
		f.full = f.refusal != nil
	}
	return !f.full
}

// content parses and normalises RDATA words, reporting any errors.
func (f *fileReader) content(t RRType, typeWord word, words []word) (string, bool) {
	if err := t.Storable(); err != nil {
		f.report(typeWord.line, typeWord.column, "%s", err)
		return "", false
	}
	if len(words) == 0 {
		f.report(typeWord.line, typeWord.column, "the %s record has no content", t)
		return "", false
	}
	if t.isText() && (words[0].quoted || words[0].text != `\#`) {
		return f.byteString(t, words)
	}
	if last := &words[len(words)-1]; !last.quoted {
		last.text = f.withoutApexSuffix(last.text)
	}
	content, err := parseRDATA(t, joinEntry(words), f.base())
	if err != nil {
		var p problems
		p.add(err)
		for _, one := range p.errs {
			f.report(words[0].line, words[0].column, "%s: %s", t, one)
		}
		return "", false
	}
	return content, true
}

// joinEntry puts words together as RDATA text.
func joinEntry(words []word) string {
	if len(words) == 1 && !words[0].quoted {
		return words[0].text
	}
	var b strings.Builder
	for i, w := range words {
		if i > 0 && !w.glued {
			b.WriteByte(' ')
		}
		if w.quoted {
			b.WriteByte('"')
		}
		b.WriteString(w.text)
		if w.quoted {
			b.WriteByte('"')
		}
	}
	return b.String()
}

// byteString reads words as character-strings and reports the position of each invalid escape.
func (f *fileReader) byteString(t RRType, words []word) (string, bool) {
	var all [][]byte
	ok := true
	for _, w := range words {
		var octets []byte
		for i := 0; i < len(w.text); {
			c, n, why := unescape(w.text[i:])
			if why != "" {
				f.report(w.line, w.column+i, "%s: %s", t, why)
				ok = false
			}
			octets = append(octets, c)
			i += n
		}
		all = appendSplit(all, octets)
	}
	content, err := printStrings(all)
	if err != nil {
		f.report(words[0].line, words[0].column, "%s: %s", t, err)
	}
	return content, ok && err == nil
}

// parseClass reads a class by name or as CLASSn (RFC 3597 §5).
func parseClass(s string) (uint16, bool) {
	up := strings.ToUpper(s)
	if c, ok := dns.StringToClass[up]; ok {
		return c, true
	}
	if digits, ok := strings.CutPrefix(up, "CLASS"); ok {
		if n, err := parseNumber(digits, "class", 0, 65535); err == nil {
			return uint16(n), true
		}
	}
	return 0, false
}
