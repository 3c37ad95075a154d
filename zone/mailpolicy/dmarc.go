package mailpolicy

import (
	"regexp"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/lazyregexp"
	"github.com/guardyn-edge/guardyn/zone"
)

// dmarcTag describes the values of a tag (RFC 7489 §6.4), and what becomes of the record with another.
type dmarcTag struct {
	values   func() *regexp.Regexp
	want     string
	severity Severity
}

func dmarcValues(pattern, want string, severity Severity) dmarcTag {
	return dmarcTag{lazyregexp.New(`(?i)^(?:` + pattern + `)$`), want, severity}
}

// reportURI matches a URI with a scheme.
const reportURI = `[a-z][a-z\d+.-]*:[^\s,]+`

var (
	// Without a valid disposition, receivers enforce nothing (RFC 7489 §6.6.3). They replace other values
	// that are wrong with the defaults (§6.3).
	disposition = dmarcValues(`none|quarantine|reject`, "none, quarantine or reject", Unusable)
	alignment   = dmarcValues(`r|s`, "r or s", Ignored)
	recipients  = dmarcValues(reportURI+`(?:\s*,\s*`+reportURI+`)*`, "a list like mailto:a@example.com,mailto:b@example.com", Ignored)

	dmarcTags = map[string]dmarcTag{
		"p": disposition, "sp": disposition, "np": disposition,
		"adkim": alignment, "aspf": alignment,
		"rua": recipients, "ruf": recipients,
		"pct": dmarcValues(`0?\d?\d|100`, "a number from 0 to 100", Ignored),
		"ri":  dmarcValues(`\d+`, "a number of seconds", Ignored),
		"fo":  dmarcValues(`[01ds](?:\s*:\s*[01ds])*`, "0, 1, d or s, or a list like 1:d", Ignored),
	}
)

// checkDMARC checks a record that starts with v=DMARC1 in any case. A fault that makes it unusable goes
// before those that receivers ignore.
func checkDMARC(name zone.Name, text string) *Fault {
	tags, malformed := parseTags(text)
	if tags[0].value != "DMARC1" {
		return unusable("its version is not in capitals (RFC 7489 §6.3)", `start the record with "v=DMARC1;"`)
	}
	for i := range tags {
		tags[i].name = strings.ToLower(tags[i].name)
	}
	values, fault := tagValues(tags)
	if fault != nil {
		return fault
	}
	// Such a record only consents to receiving another domain's reports (RFC 7489 §7.1).
	authorisesReports := strings.Contains(name.String(), "._report._dmarc.")
	// Receivers take a record that has only rua= for p=none, unless p= was meant and is mistyped.
	onlyMonitors := len(malformed) == 0 && recipients.values().MatchString(values["rua"])
	if _, hasPolicy := values["p"]; !hasPolicy && !authorisesReports && !onlyMonitors {
		return unusable("it has no p= tag (RFC 7489 §6.6.3)", "add p=none, p=quarantine or p=reject after the version")
	}

	var ignored *Fault
	if len(malformed) > 0 {
		ignored = malformedTag(malformed[0], Ignored)
	}
	for _, t := range tags {
		rule, known := dmarcTags[t.name]
		if !known || rule.values().MatchString(t.value) {
			continue
		}
		fault := &Fault{rule.severity, quote(t.value) + " is not a value of " + t.name + "= (RFC 7489 §6.4)", "write " + rule.want + ", and then a semicolon"}
		if fault.invalidates() {
			return fault
		}
		if ignored == nil {
			ignored = fault
		}
	}
	return ignored
}
