package lint

import (
	"regexp"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// policyStart matches the start of an SPF, DKIM, DMARC or similar value.
var policyStart = regexp.MustCompile(`(?i)^(?:'|\\226\\128\\\d{3})?(v=(spf|dkim|dmarc|sts|tlsrpt|bimi)|spf2\.|k=(rsa|ed25519))`)

// notASCII matches the escape of a byte above 127.
var notASCII = regexp.MustCompile(`\\(12[89]|1[3-9]\d|2\d\d)`)

// Text checks a mail policy for characters that a word processor or a web page has added.
func Text(r zone.Record) RecordFinding {
	// Normalised content escapes every byte that is not printable ASCII.
	if r.Type != zone.TypeTXT && r.Type != zone.TypeSPF || !strings.Contains(r.Content, `\`) {
		return RecordFinding{}
	}
	text := strings.ReplaceAll(r.JoinStrings().Content, `\\`, "")
	switch {
	case !policyStart.MatchString(text) && !strings.Contains(r.Name.String(), "._domainkey."):
	case strings.Contains(text, `\194\160`):
		return finding(CodeNoBreakSpace, "the %s value has a no-break space, which makes the policy invalid; replace it with an ordinary space", r.Type)
	case strings.Contains(text, `\010`), strings.Contains(text, `\013`):
		return finding(CodeLineBreak, `the %s value has a line break, so receivers may reject the policy; remove it, and in YAML write ">-" instead of ">" or "|"`, r.Type)
	case notASCII.MatchString(text):
		return finding(CodeNotASCII, "the %s value has a character that is not ASCII, such as a typographic dash or quote or an "+
			"invisible one, so receivers may reject the policy; type it again", r.Type)
	}
	return RecordFinding{}
}
