package client

import (
	"context"
	"net/url"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/events"
)

type (
	// RequestEvent describes a request that was blocked, limited, rejected, logged or failed.
	RequestEvent = events.Event
	// EventRule identifies the rule of a RequestEvent.
	EventRule = events.RuleRef
	// EventQuery selects events. Zero fields select all.
	EventQuery = events.Query
	// RequestEvents is the result of an EventQuery.
	RequestEvents = events.Listing
	// RequestCounts holds the last hour of a zone's requests by host, status and rule.
	RequestCounts = events.Breakdown
)

// RequestEvents searches a zone's recent events.
func (c *Client) RequestEvents(ctx context.Context, zone string, q EventQuery) (*RequestEvents, error) {
	values := url.Values{"id": {q.ID}, "host": {q.Host}, "rule": {q.Rule}, "kind": {q.Kind}}
	if !q.Since.IsZero() {
		values.Set("since", q.Since.Format(time.RFC3339Nano))
	}
	return get[RequestEvents](ctx, c, path("v1", "zones", zone, "events"), PageOptions{Limit: q.Limit}.values(values))
}

// RequestCounts returns the last hour of a zone's requests by host, status and rule.
func (c *Client) RequestCounts(ctx context.Context, zone string) (*RequestCounts, error) {
	return get[RequestCounts](ctx, c, path("v1", "zones", zone, "request-counts"), nil)
}

// RequestCountsOf is like [Client.RequestCounts] for the period hour or day, and for one host unless that
// is empty.
func (c *Client) RequestCountsOf(ctx context.Context, zone, period, host string) (*RequestCounts, error) {
	return get[RequestCounts](ctx, c, path("v1", "zones", zone, "request-counts"), url.Values{"period": {period}, "host": {host}})
}
