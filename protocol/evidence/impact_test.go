package evidence

import "testing"

func TestMailPolicyEffectsAreRecognisedByTheirCause(t *testing.T) {
	released := ImpactEffect{Kind: KindQuery, Name: "example.com", Type: "TXT", Before: "SPF policy", After: "is removed"}
	marked := released
	marked.Cause = CauseMailPolicy
	for want, effects := range map[string][]ImpactEffect{
		"SPF policy is removed": {released, marked},
		"new policy is removed": {{Kind: KindQuery, Cause: CauseMailPolicy, Before: "new policy", After: "is removed", Samples: 1}},
		"answered → NXDOMAIN":   {{Kind: KindQuery, Type: "TXT", Before: "answered", After: "NXDOMAIN"}},
	} {
		for _, e := range effects {
			if got := e.Change(); got != want {
				t.Errorf("%+v: got %q, want %q", e, got, want)
			}
		}
	}
	merged := MergeImpact(&Impact{Effects: []ImpactEffect{released}}, &Impact{Effects: []ImpactEffect{marked}})
	if len(merged.Effects) != 1 || merged.Effects[0].Cause != CauseMailPolicy {
		t.Errorf("an older and a newer node's reports merge to %+v, want one marked effect", merged.Effects)
	}
}
