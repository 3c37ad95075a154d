package change

import (
	"slices"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// RequireConsent returns a *Reason with the message and those effects that accepted does not cover, or nil
// if it covers all.
func RequireConsent(effects []evidence.ImpactEffect, accepted []string, message string) error {
	missing := slices.DeleteFunc(slices.Clone(effects), func(e evidence.ImpactEffect) bool { return evidence.Accepts(accepted, &e) })
	if len(missing) == 0 {
		return nil
	}
	return &Reason{Code: CodeConsent, Message: message, Effects: missing}
}
