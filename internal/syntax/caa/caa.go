// Package caa decides whether a set of CAA records lets a CA issue a certificate (RFC 8659).
package caa

import (
	"net/url"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// publicIssuers maps the domains of public CAs' ACME directories to their names in CAA records.
var publicIssuers = map[string]string{".letsencrypt.org": "letsencrypt.org", ".pki.goog": "pki.goog", ".zerossl.com": "sectigo.com"}

// Issuer returns the CAA name of the public CA with an ACME directory, or "" if it is not known.
func Issuer(directory string) string {
	if u, err := url.Parse(directory); err == nil {
		for domain, issuer := range publicIssuers {
			if strings.HasSuffix(u.Hostname(), domain) {
				return issuer
			}
		}
	}
	return ""
}

// UnknownCritical reports whether a record forbids every CA, because none knows its tag.
func UnknownCritical(r *dns.CAA) bool {
	known := []string{"issue", "issuewild", "iodef", "issuemail", "issuevmc", "contactemail", "contactphone"}
	return r.Flag&128 != 0 && !slices.Contains(known, strings.ToLower(r.Tag))
}

// IssueValues returns the tag that decides about a certificate, and its values (RFC 8659 §4.3).
// Without values, any CA may issue.
func IssueValues(set []*dns.CAA, wildcard bool) (tag string, values []string) {
	byTag := map[string][]string{}
	for _, r := range set {
		tag := strings.ToLower(r.Tag)
		byTag[tag] = append(byTag[tag], r.Value)
	}
	if tag = "issue"; wildcard && byTag["issuewild"] != nil {
		tag = "issuewild"
	}
	return tag, byTag[tag]
}

// Permits reports whether one of the values allows a CA and its challenge (RFC 8657 §4).
func Permits(values []string, issuer, challenge string) bool {
	return slices.ContainsFunc(values, func(value string) bool {
		parts := strings.Split(value, ";")
		for _, parameter := range parts[1:] {
			key, methods, _ := strings.Cut(strings.Join(strings.Fields(parameter), ""), "=")
			if key == "validationmethods" && !slices.Contains(strings.Split(methods, ","), challenge) {
				return false
			}
		}
		return strings.EqualFold(strings.TrimSpace(parts[0]), issuer)
	})
}
