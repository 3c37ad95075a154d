package describe

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/guardyn-edge/guardyn/api/client"
)

// ShortHashDigits is the length of the result of HashOfEdits.
const ShortHashDigits = 12

// HashOfEdits identifies the edits of a plan by its objects, if it has them and byObjects is set,
// and otherwise by its lines. Unlike plan_hash, it stays the same when a colleague publishes another
// part of the zone, or a trial reverts.
//
// A plan hides secrets, and a printed hash of one would let readers test guesses. The hash covers the
// editors instead, so it changes if another person replaces a password.
func HashOfEdits(plan *client.Plan, byObjects bool) string {
	h := sha256.New()
	for _, z := range plan.Zones {
		fmt.Fprintln(h, z.ID, z.Action, z.Records)
		fmt.Fprintf(h, "%q\n", z.EditedBy)
		if byObjects && len(z.Objects) > 0 {
			for _, o := range z.Objects {
				fmt.Fprintf(h, "%q %q %q %q\n", o.Kind, o.Name, o.Before, o.After)
			}
			continue
		}
		for _, line := range z.Lines {
			// These two kinds describe earlier attempts and recent visitors, and not the edits.
			if line.Kind != "zone" && line.Kind != "traffic" {
				fmt.Fprintf(h, "%q\n", line.Text)
			}
		}
	}
	return hex.EncodeToString(h.Sum(nil))[:ShortHashDigits]
}

// ExpectFlag returns the flag that limits an apply to the edits of a plan.
func ExpectFlag(plan *client.Plan) string { return "--expect=" + HashOfEdits(plan, true) }

// A Planner is an API client.
type Planner interface {
	Plan(context.Context, client.PlanOptions) (*client.Plan, error)
}

// ExpectSaved returns the flag that limits an apply of a zone to what is saved now. If the plan cannot be
// read, no edits match the flag, so the apply prints them and offers the next command.
func ExpectSaved(ctx context.Context, c Planner, zoneName string) string {
	plan, err := c.Plan(ctx, client.PlanOptions{Scope: &client.Scope{Zones: []string{zoneName}}, Verbose: true, ForApply: true})
	if err != nil {
		plan = new(client.Plan)
	}
	return ExpectFlag(plan)
}
