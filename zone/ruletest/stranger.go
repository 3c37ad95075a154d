package ruletest

import "github.com/guardyn-edge/guardyn/zone"

// A StrangerResult says what a zone's rules do with a stranger's request for a site's front page.
// It ignores the site's own authentication and maintenance.
type StrangerResult struct {
	Outcome  string `json:"outcome" enum:"passes,blocked,service,unknown" doc:"Whether the request passes the rules, is blocked, or needs the approval of a rule's authentication service."`
	Rule     int    `json:"rule,omitzero" doc:"The position of the deciding rule among the saved custom rules, from 1. It is absent if a draft edits or removes that rule."`
	OnlyRoot bool   `json:"only_root,omitzero" doc:"The front page is blocked, but a request for another page passes."`
}

// Values of StrangerResult.Outcome.
const (
	StrangerPasses  = "passes"
	StrangerBlocked = "blocked"
	StrangerService = "service"
	StrangerUnknown = "unknown"
)

// A StrangerTest compiles a zone once, and returns a function that tests any of its sites.
type StrangerTest func(*zone.Zone) func(host string) StrangerResult
