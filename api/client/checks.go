package client

import (
	"context"
	"net/http"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

type (
	// CheckList is what must keep working in a zone, with the results of running it.
	CheckList = evidence.ListReport
	// CheckItem is an entry of a CheckList with the worst result that a node reported.
	CheckItem = evidence.ListItem
	// CheckEntry is an entry with one node's result.
	CheckEntry = evidence.ListEntry
	// CheckSource says why an entry is on the list.
	CheckSource = evidence.ListSource
	// CheckResult is passed, failed or not_run.
	CheckResult = evidence.ListResult
)

// CheckQuery narrows a CheckList. At most one field may be set.
type CheckQuery struct {
	Host string `json:"host,omitempty" doc:"Only the entries of this host or DNS name."`
	URL  string `json:"url,omitempty" doc:"Only this URL of the zone, with the scripts and styles that it names. It requires the editor role."`
}

// RunChecks has some nodes run a zone's list of checks against the live version. It is no error if a
// check fails, or if no node can run the list; see CheckList.Unavailable.
func (c *Client) RunChecks(ctx context.Context, zone string, q CheckQuery) (*CheckList, error) {
	return exchange[CheckList](ctx, c, http.MethodPost, path("v1", "zones", zone, "check-run"), q)
}
