//go:build integration && realdrills

package realdrills

import (
	"strings"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
	"github.com/guardyn-edge/guardyn/internal/safeguard/verdict"
)

// claims is what the commands reported about the safety of a published change.
type claims struct {
	noEffect    bool
	trial, bake client.Verdict // empty if there was none
	// unchecked holds the statements of what was not checked.
	unchecked []string
}

func claimsOf(applied *api.ApplyResult) claims {
	var c claims
	impact := applied.Plan.Impact
	c.noEffect = len(impact.Effects) == 0
	// Without --json, gdn apply prints these lines from the same fields.
	c.unchecked = evidence.Unchecked(impact)
	if r := applied.Rollout; r != nil && r.Evidence != nil && r.Evidence.Trial != nil {
		c.trial = r.Evidence.Trial.Verdict
	}
	return c
}

func (c *claims) addBake(r *api.Rollout) {
	if r.Evidence != nil && r.Evidence.Bake != nil && r.Evidence.Bake.Health != nil {
		c.bake = r.Evidence.Bake.Health.Verdict
	}
}

// unqualified reports whether the change was called safe without a statement of what was not checked.
func (c *claims) unqualified() bool {
	calledSafe := c.noEffect || c.trial == verdict.Healthy || c.bake == verdict.Healthy
	return calledSafe && len(c.unchecked) == 0
}

func (c *claims) String() string {
	var parts []string
	if c.noEffect {
		parts = append(parts, "no effect")
	}
	if c.trial != "" {
		parts = append(parts, "trial "+string(c.trial))
	}
	if c.bake != "" {
		parts = append(parts, "bake "+string(c.bake))
	}
	if len(c.unchecked) > 0 {
		parts = append(parts, "gaps stated")
	}
	return strings.Join(parts, ", ")
}
