package events

import (
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// Query selects a zone's events. Zero fields select all.
type Query struct {
	ID   string
	Host string
	Rule string // a phase and a position in its saved ruleset, such as "custom/2"
	Kind string
	// Since omits the events that the control plane stored earlier. See Listing.NextSince.
	Since time.Time
	Limit int // the default is 100, and the maximum is 1,000
}

// Listing is the result of a Query.
type Listing struct {
	Items      []Event   `json:"items" doc:"The events, newest first."`
	More       bool      `json:"more,omitzero" doc:"Whether the limit left out older events."`
	Inferred   *Event    `json:"inferred,omitzero" doc:"The time and the rule that the ID itself reveals, if no event of it is stored."`
	SampledOut uint64    `json:"sampled_out" doc:"The zone's events of the last hour that were not stored."`
	OptedOut   bool      `json:"opted_out,omitzero" doc:"Whether the zone has no_events set."`
	NextSince  time.Time `json:"next_since" doc:"The since parameter that selects all later events. It repeats those of the last few seconds."`
}

// Breakdown holds the last hour or day of a zone's requests on all nodes.
type Breakdown struct {
	Start    time.Time      `json:"start" doc:"The start of the period."`
	Requests []RequestCount `json:"requests" doc:"Requests by host and status, largest count first."`
	Rules    []RuleMatches  `json:"rules" doc:"The saved rules that matched, in order."`
	Paths    []PathCount    `json:"paths,omitempty" doc:"The busiest path groups, largest count first."`
	Writes   []WriteCount   `json:"writes,omitempty" doc:"Requests with an unsafe method for up to 64 path groups, and how many of them backends refused."`
	Bytes    uint64         `json:"bytes,omitzero" doc:"The size of the response bodies that were sent."`

	Failures    []FailureCount            `json:"failures,omitempty" doc:"Up to 64 path groups with an error status. Server errors come first, and then the largest counts."`
	Hosts       []string                  `json:"hosts,omitempty" doc:"The hosts that had requests, even if one was selected."`
	StepSeconds int                       `json:"step_seconds,omitzero" doc:"The length of a step, if a host was selected."`
	Steps       []evidence.TrafficSummary `json:"steps,omitempty" doc:"The selected host's traffic in the consecutive steps of the period."`
}

// RuleMatches counts the matches of a saved rule.
type RuleMatches struct {
	Rule    RuleRef `json:"rule" doc:"The rule."`
	Matches uint64  `json:"matches" doc:"The requests that matched it. For a rate limit, this includes those that it admitted."`
}

// SavedRule is a rule in a zone's saved configuration.
type SavedRule struct {
	Key RuleKey
	Ref RuleRef
}

// SavedRules returns the rules of a zone in the order of execution.
func SavedRules(id zone.ID, rulesets map[zone.Phase][]zone.Rule) (all []SavedRule) {
	for _, phase := range zone.Phases() {
		for i, key := range RuleKeys(id, phase, rulesets[phase]) {
			r := &rulesets[phase][i]
			all = append(all, SavedRule{key, RuleRef{
				Key: key.String(), Phase: phase, Action: r.Action,
				Number: i + 1, Description: r.Description, Expression: safetext.Shorten(r.Expression, maxText),
			}})
		}
	}
	return all
}

// KindOf returns the kind of event that a rule causes when it decides a request.
func KindOf(action zone.Action) Kind {
	switch action {
	case zone.ActionRateLimit:
		return Limited
	case zone.ActionBlock, zone.ActionForwardAuth:
		return Blocked
	}
	return Rejected
}
