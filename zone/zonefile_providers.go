package zone

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/text/lazyregexp"
)

// Values of Translations.Provider.
const (
	cloudflare = "cloudflare"
	route53    = "route53"
	azure      = "azure"
	google     = "google"
	godaddy    = "godaddy"
	windows    = "windows"
	transfer   = "axfr"
)

// nameServers maps a part of the SOA's primary name server to its provider.
var nameServers = [][2]string{
	{".awsdns-", route53}, {".azure-dns.", azure}, {".googledomains.com", google}, {".domaincontrol.com", godaddy},
}

func (f *fileReader) detect(provider string) {
	f.translated.Provider = cmp.Or(f.translated.Provider, provider)
}

func (f *fileReader) from(provider string) bool { return f.translated.Provider == provider }

// inspectHeading recognizes an export by a lower-case comment before its first record.
func (f *fileReader) inspectHeading(comment string) {
	switch {
	case strings.HasPrefix(comment, "exported zone file from azure"):
		f.detect(azure)
	case strings.HasPrefix(comment, "exported (y-m-d"):
		f.detect(godaddy)
	case strings.HasPrefix(comment, "database file ") && strings.Contains(comment, " zone"):
		f.detect(windows)
	case strings.HasPrefix(comment, "<<>> dig ") && slices.Contains(strings.Fields(comment), "axfr"):
		f.detect(transfer)
	}
}

// isKeyword reports whether w is one of the keywords, ignoring case.
func (w word) isKeyword(keywords ...string) bool {
	return !w.quoted && slices.ContainsFunc(keywords, func(k string) bool { return strings.EqualFold(w.text, k) })
}

// isAge reports whether w is the timestamp that Windows DNS writes on a dynamic record.
func (w word) isAge() bool {
	return len(w.text) > 5 && strings.EqualFold(w.text[:5], "[AGE:") && strings.HasSuffix(w.text, "]")
}

// isTSIG reports whether e is the signature of a zone transfer message, as dig prints it. dig
// can omit the TTL and the class.
func (f *fileReader) isTSIG(e entry) bool {
	rest := e.words[1:]
	for len(rest) > 0 && rest[0].isKeyword("0", "ANY", "CLASS255") {
		rest = rest[1:]
	}
	if e.indented || len(rest) == 0 || !rest[0].isKeyword("TSIG", "TYPE250") {
		return false
	}
	return f.from(transfer) || e.words[len(e.words)-len(rest)-1].isKeyword("ANY", "CLASS255")
}

// withoutApexSuffix returns name without a final label "@", by which GoDaddy means the origin.
func (f *fileReader) withoutApexSuffix(name string) string {
	if rest, ok := strings.CutSuffix(name, "@"); ok && len(rest) > 1 && dns.IsFqdn(rest) {
		f.note(`read a name that ends in ".@" as relative to the origin`)
		return rest[:len(rest)-1]
	}
	return name
}

var escapeSequence = regexp.MustCompile(`\\([0-3][0-7][0-7]|.)`)

// translateOctal converts the escapes that Route 53 and Windows DNS write in octal. A zone that
// came from Route 53 still has its SOA when it is exported with decimal escapes. Such an export
// never escapes a letter or digit, so only those escapes are converted.
func (f *fileReader) translateOctal(w word) string {
	if !strings.Contains(w.text, `\`) {
		return w.text
	}
	return escapeSequence.ReplaceAllStringFunc(w.text, func(escape string) string {
		n, err := strconv.ParseUint(escape[1:], 8, 8)
		decimal, _, _ := unescape(escape)
		switch {
		case err != nil || len(escape) != 4:
		case f.from(windows), f.from(route53) && alphanumeric(decimal):
			f.warn(w.line, "octal_escape", `read %s as the provider's octal escape for %q; a standard zone file would have \%03d`, escape, []byte{byte(n)}, n)
			return fmt.Sprintf(`\%03d`, n)
		case n == '*':
			f.warn(w.line, "octal_escape", `read \052 as the digit 4, but Route 53 uses this escape for a wildcard; replace it with * for a wildcard, or with 4`)
		}
		return escape
	})
}

// translate converts a provider's record to standard form. words starts at the type. It returns nil
// if the record is left out.
func (f *fileReader) translate(e entry, words []word) []word {
	kind, rdata := words[0], words[1:]
	switch {
	case len(rdata) > 0 && rdata[0].isKeyword(`\#`):
		return f.translateGeneric(e, words)
	case kind.isKeyword("AWS", "AZURE") && len(rdata) > 0 && rdata[0].isKeyword("ALIAS"):
		return f.translateAlias(e, kind, rdata[1:])
	case kind.isKeyword("LUA"):
		f.leaveOut(e, "LUA records run only in PowerDNS; add the records that it generates, or a load balancer for HTTP")
		return nil
	case kind.isKeyword("HTTPS", "SVCB"):
		return f.withoutAutomaticHints(words)
	case kind.isKeyword("WINS", "WINSR"):
		f.leaveOut(e, "%s lookups exist only in Windows DNS; add records for the hosts that rely on them", strings.ToUpper(kind.text))
		return nil
	case kind.isKeyword("A") && len(rdata) > 0 && (rdata[0].isKeyword("Parked") || rdata[len(rdata)-1].isKeyword("Site")):
		f.leaveOut(e, "%s stands for a GoDaddy service; look up its address and add an A record", quote(joinEntry(rdata)))
		return nil
	case f.from(azure) && len(rdata) == 0 && kind.isKeyword("A", "AAAA", "CNAME"):
		f.leaveOut(e, "Azure exported an alias or an empty record set without content; if it is an alias, add an ALIAS record")
		return nil
	case f.from(azure) && len(rdata) == 6 && kind.isKeyword("NAPTR") && rdata[4].text == "EMPTY":
		f.note(`read Azure's NAPTR expression "EMPTY" as empty`)
		rdata[4].text, rdata[4].quoted = "", true
	case f.from(windows):
		for i := range rdata {
			rdata[i].text = f.translateOctal(rdata[i])
		}
	}
	return words
}

// withoutAutomaticHints removes the address hints that PowerDNS fills in by itself.
func (f *fileReader) withoutAutomaticHints(words []word) (kept []word) {
	for i := 0; i < len(words); i++ {
		end := i + 1
		if end < len(words) && words[end].glued { // a quoted value
			end++
		}
		if automaticHint.MatchString(joinEntry(words[i:end])) {
			f.note("left out an automatic address hint of PowerDNS, so clients look the addresses up")
			i = end - 1
		} else {
			kept = append(kept, words[i])
		}
	}
	return kept
}

func (f *fileReader) leaveOut(e entry, format string, args ...any) {
	f.warn(e.line, "record_unsupported", "left out the record of %s: %s", f.owner, fmt.Sprintf(format, args...))
}

// azureRecordSet matches the resource ID of a record set, and captures its zone and name.
var azureRecordSet = regexp.MustCompile(`(?i)/dnszones/([^/]+)/(?:A|AAAA|CNAME)/([^/]+)$`)

// translateAlias converts the words after "AWS ALIAS" or "AZURE ALIAS": a type and a target.
func (f *fileReader) translateAlias(e entry, vendor word, words []word) []word {
	if len(words) < 2 {
		f.report(e.line, 0, "%s ALIAS takes a record type and a target", vendor.text)
		return nil
	}
	kind, target := words[0], words[1]
	if vendor.isKeyword("AWS") {
		f.detect(route53)
		target.text = f.translateOctal(target)
		if len(words) > 2 && !words[2].isKeyword("$self") && strings.Contains(target.text, ".") {
			target.text = dns.Fqdn(target.text) // it is in another hosted zone
		}
	} else if m := azureRecordSet.FindStringSubmatch(target.text); m != nil {
		target.text = strings.TrimPrefix(m[2]+"."+m[1]+".", "@.")
	} else {
		f.leaveOut(e, "the export has no host name for the Azure resource %s; add an ALIAS record to its host name",
			quote(target.text[strings.LastIndexByte(target.text, '/')+1:]))
		return nil
	}
	switch {
	case kind.isKeyword("A", "AAAA"):
		f.note("read an alias of type A or AAAA as an ALIAS of that type, or a pair with one target as one ALIAS")
		f.typedAliases = true
		return []word{{text: "ALIAS", line: kind.line, column: kind.column}, kind, target}
	case kind.isKeyword("CNAME"):
		f.note("read an alias of type CNAME as a CNAME to its target")
	default:
		f.leaveOut(e, "an alias of type %s is not supported; copy the records of %s", quote(kind.text), quote(target.text))
		return nil
	}
	return []word{kind, target}
}

// joinAliases turns a provider's A and AAAA aliases with the same target and TTL into one ALIAS. It
// reports whether r has joined an earlier record.
func (f *fileReader) joinAliases(r Record) bool {
	only, target := AliasType(r), lastWord(r.Content)
	if !f.typedAliases || only == 0 {
		return false
	}
	other := TypeA
	if only == TypeA {
		other = TypeAAAA
	}
	i, ok := f.seen[recordKey{r.Name, r.Type, other.String() + " " + target}]
	if !ok || f.records[i].EffectiveTTL() != r.EffectiveTTL() {
		return false
	}
	f.records[i].Content = target
	f.seen[recordKey{r.Name, r.Type, r.Content}], f.seen[recordKey{r.Name, r.Type, target}] = i, i
	return true
}

var (
	routingPolicy = lazyregexp.New(`(?i)^AWS\b.*\brouting="?(\w{1,32})`)
	standbyRoute  = regexp.MustCompile(`(?i)\b(failover="?SECONDARY|weight="?0)\b`)
	routeWeight   = regexp.MustCompile(`(?i)\bweight="?(\d{1,3})\b`)
	routeSet      = lazyregexp.New(`(?i)\bidentifier=("[^"]{0,128}"|\S{1,128})`)
	routeHealth   = regexp.MustCompile(`(?i)\bhealthCheckId="?\w`)
)

// inspectRouting warns of the routing policy in a cli53 comment. It reports whether the record is a
// standby, which Route 53 serves only if the others are unhealthy.
func (f *fileReader) inspectRouting(e entry, r Record) (standby bool) {
	m := routingPolicy().FindStringSubmatch(e.comment)
	if m == nil {
		return false
	}
	f.detect(route53)
	effect := "every client gets this record, whatever its health"
	if standby = standbyRoute.MatchString(e.comment); standby {
		effect = "this standby is left out if the name has an active record"
	}
	policy := strings.ToUpper(m[1])
	warning := LineWarning{e.line, "routing_policy", fmt.Sprintf("%s has the Route 53 routing policy %s, which is not "+
		"supported here: %s; use a load balancer", r.Label(f.zone), policy, effect)}
	f.warn(warning.Line, warning.Code, "%s", warning.Message)
	if (policy == "FAILOVER" || policy == "WEIGHTED") && f.hasRoom(e.line, r, len(f.routed)) {
		routed := RoutedRecord{Record: r, Line: e.line, Standby: standby, HealthChecked: routeHealth.MatchString(e.comment), Warning: warning}
		if m := routeSet().FindStringSubmatch(e.comment); m != nil {
			routed.Set = strings.Clone(m[1])
		}
		if m := routeWeight.FindStringSubmatch(e.comment); m != nil {
			routed.Weight, _ = strconv.Atoi(m[1]) // at most three digits
		}
		f.routed = append(f.routed, routed)
	}
	return standby
}

// addStandbys adds the standby records that no other record replaces.
func (f *fileReader) addStandbys() {
	if len(f.standbys) == 0 {
		return
	}
	active := map[recordKey]bool{}
	for _, r := range f.records {
		for _, t := range answeredTypes(r) {
			active[recordKey{name: r.Name, rrtype: t}] = true
		}
	}
	for _, s := range f.standbys {
		if !slices.ContainsFunc(answeredTypes(s.Record), func(t RRType) bool { return active[recordKey{name: s.Name, rrtype: t}] }) {
			f.add(s.line, s.Record)
		}
	}
}

// answeredTypes returns the types of the queries that r answers.
func answeredTypes(r Record) []RRType {
	if r.Type == TypeALIAS && AliasType(r) == 0 {
		return []RRType{TypeA, TypeAAAA}
	}
	return []RRType{cmp.Or(AliasType(r), r.Type)}
}
