package mailpolicy

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// IsSPF reports whether the normalised record r is a TXT record with an SPF policy.
func IsSPF(r zone.Record) bool { return Of(r) == spfPolicy }

// SPFTargets returns the names whose SPF policies r includes or redirects to. It omits names with
// macros, and terms that an "all" mechanism overrides (RFC 7208 §5.1).
func SPFTargets(r zone.Record) []zone.Name {
	if !IsSPF(r) {
		return nil
	}
	var targets []string
	var redirect string
	for term := range strings.FieldsSeq(strings.ToLower(r.JoinStrings().Content)) {
		term = strings.TrimLeft(term, "+-~?")
		if term == "all" {
			redirect = ""
			break
		}
		if target, ok := strings.CutPrefix(term, "include:"); ok {
			targets = append(targets, target)
		} else if target, ok := strings.CutPrefix(term, "redirect="); ok {
			redirect = target
		}
	}
	if redirect != "" {
		targets = append(targets, redirect)
	}
	slices.Sort(targets)
	var names []zone.Name
	for _, target := range slices.Compact(targets) {
		// A macro is not a valid name.
		if n, err := zone.ParseName(target); err == nil {
			names = append(names, n)
		}
	}
	return names
}
