package lint

import "github.com/guardyn-edge/guardyn/zone"

// Quantifier selects the readings of a request target on which a rule's condition must hold.
type Quantifier uint8

// The quantifiers.
const (
	NormalForm   Quantifier = iota
	AnyReading              // rules that restrict a request
	EveryReading            // rules that lift a restriction
)

// QuantifierOf returns the quantifier for r's action.
func QuantifierOf(r *zone.Rule) Quantifier {
	switch r.Action {
	case zone.ActionBlock, zone.ActionRateLimit, zone.ActionForwardAuth, zone.ActionLog, zone.ActionRemoveHeader:
		return AnyReading
	case zone.ActionAllow, zone.ActionSkip:
		return EveryReading
	case zone.ActionCache:
		if r.Parameters.Bypass {
			return AnyReading
		}
		return EveryReading
	}
	return NormalForm
}
