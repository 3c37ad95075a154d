package describe

import (
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
)

// The values by which lists are filtered and counted, in the order in which they are shown.
var (
	PublicationStates = []string{"live", "pending", "held", "rejected", "rolled_back"}
	HealthStates      = []string{"failing", "serving", "unknown"}
)

// StartsWithPlatform reports whether an operator is shown the platform before their own workspace.
// If they have all zones and nothing fails, their workspace's list already says everything.
func StartsWithPlatform(a client.Attention) bool {
	return a.OtherZones > 0 || a.Failing.Count > 0 || len(a.Warnings) > 0
}

// AttentionGroup is a group of client.Attention with its name.
type AttentionGroup struct {
	client.AttentionGroup
	Name string
	// Reason says why a zone is in the group.
	Reason func(client.PlatformZone) string
}

// AttentionGroups returns the groups of a, most urgent first.
func AttentionGroups(a client.Attention) []AttentionGroup {
	return []AttentionGroup{
		{a.Failing, "failing", func(z client.PlatformZone) string { return z.Health.Reason }},
		{a.Waiting, "waiting", whyWaiting},
		{a.Unverified, "unverified", func(client.PlatformZone) string { return "the workspace has not shown that it owns the name" }},
	}
}

func whyWaiting(z client.PlatformZone) string {
	switch {
	case len(z.Problems) > 0:
		return "it is " + strings.ReplaceAll(z.State, "_", " ")
	case z.Queued:
		return "a change is queued or on trial"
	case z.Deleted:
		return "its deletion is not published"
	}
	return "saved edits are not published"
}
