package zone

import (
	"regexp"
	"slices"
	"strings"
)

// Translations reports where [ReadZoneFile] departed from a literal reading of a provider's export.
type Translations struct {
	// Provider is cloudflare, route53, azure, google, godaddy, windows or axfr, or empty if the
	// file's source was not recognized.
	Provider string `json:"provider,omitempty"`
	// SOAOwner is set if the SOA's owner was the zone's name without the final dot.
	SOAOwner bool `json:"soa_owner,omitzero"`
	// Proxied counts the records that a provider's tag marked as proxied.
	Proxied int `json:"proxied,omitzero"`
	// AutomaticTTLs counts the records whose TTL of 1 was read as automatic.
	AutomaticTTLs int `json:"automatic_ttls,omitzero"`
	// IgnoredComments counts the unproxied records whose comment mentions "proxied" in a form that
	// is not a marker.
	IgnoredComments int `json:"ignored_comments,omitzero"`
}

const cloudflareTags = "cf_tags="

var (
	// cloudflareTag matches a name with an optional value, which is bare or a JSON string.
	cloudflareTag = regexp.MustCompile(`([\w-]+)(?:: *("(?:[^"\\]|\\.)*"|[^,;\s]*))?`)
	// proxiedMarker matches "proxied" as an item of a list, but not as a word of a sentence.
	proxiedMarker = regexp.MustCompile(`(^|[,;])\s*proxied(\s*[:=]\s*(true|yes|on))?(\s*($|[,;.(#])|\s+-)`)
)

// proxied reports whether the comment of a proxiable record marks it as proxied.
func (f *fileReader) proxied(e entry) bool {
	comment := strings.ToLower(e.comment)
	if !strings.Contains(comment, proxiedComment) {
		return false
	}
	text, tags, tagged := strings.Cut(comment, cloudflareTags)
	if !tagged {
		tags = comment
	}
	for _, tag := range cloudflareTag.FindAllStringSubmatch(tags, -1) {
		if tag[1] != "cf-proxied" || !tagged && tag[2] == "" {
			continue
		}
		value := strings.Trim(tag[2], `"`)
		if value == "true" {
			f.translated.Proxied++
		} else if value != "false" {
			f.report(e.line, 0, "the cf-proxied tag must be true or false, got %s", quote(value))
		}
		return value == "true"
	}
	if proxiedMarker.MatchString(text) {
		return true
	}
	f.translated.IgnoredComments++
	f.warn(e.line, "proxied_comment", `%s is not proxied, because its comment is not the marker "; proxied"`, f.owner)
	return false
}

// translateCloudflareCNAME turns a flattened CNAME into an ALIAS.
func (f *fileReader) translateCloudflareCNAME(e entry, r *Record) {
	_, tags, _ := strings.Cut(strings.ToLower(e.comment), cloudflareTags)
	for _, tag := range cloudflareTag.FindAllStringSubmatch(tags, -1) {
		if tag[1] == "cf-flatten-cname" && strings.Trim(tag[2], `"`) != "false" && !r.Proxied {
			f.note("read a CNAME with Cloudflare's tag cf-flatten-cname as ALIAS")
			r.Type = TypeALIAS
			return
		}
	}
}

// inspectComment recognizes an export by its tags or by its heading.
func (f *fileReader) inspectComment(line int, comment string) {
	comment = strings.ToLower(comment)
	if !f.ownerSet {
		f.inspectHeading(strings.Join(strings.Fields(comment), " "))
	}
	if f.from(transfer) && comment == "transfer failed." {
		f.report(line, 0, "the zone transfer failed; allow transfers to your address and run dig again")
	}
	f.tagged = f.tagged || strings.Contains(comment, cloudflareTags) || strings.Contains(comment, "cf-proxied")
	if strings.Contains(comment, cloudflareTags) || f.afterDomain && strings.HasPrefix(comment, "; exported:") {
		f.translated.Provider = cloudflare
	}
	f.afterDomain = strings.HasPrefix(comment, "; domain:")
}

// inspectSOA accepts the zone's name without its final dot as the owner of the SOA, and recognizes
// the provider by its name server. For Cloudflare it ignores the owner "@", which [WriteZoneFile]
// uses: an imported zone still has the provider's SOA, but its TTLs are literal.
func (f *fileReader) inspectSOA(e entry, rdata []word) {
	for _, server := range nameServers {
		if len(rdata) > 0 && strings.Contains(strings.ToLower(rdata[0].text), server[0]) {
			f.detect(server[1])
		}
	}
	if e.indented || !strings.EqualFold(strings.TrimSuffix(e.words[0].text, "."), f.zone.s) {
		return
	}
	if !f.owner.IsZero() && f.owner != f.zone {
		f.owner, f.translated.SOAOwner = f.zone, true
	}
	if len(rdata) > 0 && strings.HasSuffix(strings.ToLower(rdata[0].text), ".ns.cloudflare.com.") {
		f.detect(cloudflare)
	}
}

// translateTTLs runs after the whole file is read, because any line can reveal the provider.
func (f *fileReader) translateTTLs() {
	if f.translated.Provider != cloudflare {
		return
	}
	for i := range f.records {
		if r := &f.records[i]; r.TTL == 1 {
			r.TTL = 0
			f.translated.AutomaticTTLs++
		}
	}
}

// translateRootOwner reads "@" as the zone in Cloudflare's older exports, which set "$ORIGIN .".
func (f *fileReader) translateRootOwner(w word) word {
	if f.from(cloudflare) && f.origin == "" && w.isKeyword("@") {
		f.note(`read "@" under "$ORIGIN ." as the zone apex`)
		w.text = f.zone.s + "."
	}
	return w
}

// warnOfMissingTags warns if a Cloudflare export does not say which records were proxied.
func (f *fileReader) warnOfMissingTags() {
	if !f.from(cloudflare) || f.tagged || slices.ContainsFunc(f.records, func(r Record) bool { return r.Proxied }) {
		return
	}
	if i := slices.IndexFunc(f.records, func(r Record) bool { return r.Type.Proxiable() }); i >= 0 {
		f.warn(f.lines[i], "proxied_unknown", "this Cloudflare export does not say which names were proxied, so their origins "+
			`would become public; export the zone again, or end the lines of those records with "; proxied"`)
	}
}
