package client

import (
	"context"
	"net/http"

	"github.com/guardyn-edge/guardyn/zone/ruletest"
)

type (
	// RuleTestRequest describes a request to simulate. Only URL is required.
	RuleTestRequest = ruletest.RuleTestRequest
	// RuleTestResult is the result of a simulation. Status is 0 if the request would be forwarded.
	RuleTestResult = ruletest.RuleTestResult
	// RuleOutcome is the result of one rule.
	RuleOutcome = ruletest.RuleOutcome
	// CacheOutcome describes how the cache would handle the request.
	CacheOutcome = ruletest.CacheOutcome
	// StrangerResult says what a zone's rules do with a stranger's request for a site's front page.
	StrangerResult = ruletest.StrangerResult
)

// TestRules simulates a request against a zone's saved rules and changes nothing.
func (c *Client) TestRules(ctx context.Context, zone string, r RuleTestRequest) (*RuleTestResult, error) {
	return exchange[RuleTestResult](ctx, c, http.MethodPost, path("v1", "zones", zone, "rule-test"), r)
}
