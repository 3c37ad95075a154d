package client

import (
	"context"
	"net/url"
	"time"
)

// RuntimeProblem is a published object that does not work.
type RuntimeProblem struct {
	Zone   string    `json:"zone" doc:"The zone's name."`
	Kind   string    `json:"kind" doc:"The kind of object: origin, auth_service, health_check, alias, certificate or function."`
	Code   string    `json:"code" doc:"The stable class of the problem, such as connection_refused."`
	Object string    `json:"object" doc:"The object, such as origin app/a."`
	Pool   string    `json:"pool,omitempty" doc:"The pool that the object belongs to, if any."`
	Hosts  []string  `json:"hosts,omitempty" doc:"The host names that are known to depend on the object."`
	Cause  string    `json:"cause" doc:"What was observed."`
	Detail string    `json:"detail,omitempty" doc:"The underlying error. Only operators see it."`
	Fix    string    `json:"fix" doc:"How to remove the problem."`
	Since  time.Time `json:"since,omitzero" doc:"When the problem began, if that is known."`

	Nodes     int      `json:"nodes" doc:"The number of nodes that have the problem."`
	NodeNames []string `json:"node_names,omitempty" doc:"The names of the nodes that report it. Only operators see them."`

	Severity string  `json:"severity,omitempty" doc:"failing, if the problem makes its zone's health failing, or warning."`
	Summary  string  `json:"summary,omitempty" doc:"The hosts, the object and the cause on one line."`
	Remedy   *Remedy `json:"remedy,omitzero" doc:"The fix that suits the caller."`
}

// Remedy is the fix of a problem, chosen for the caller's permissions.
type Remedy struct {
	Text     string   `json:"text" doc:"What to do. It names no command."`
	Action   string   `json:"action" doc:"The kind of step, such as edit_site."`
	Needs    string   `json:"needs" doc:"The permission that the step needs: read, edit, publish or operate."`
	Ask      string   `json:"ask,omitempty" doc:"Who can apply the fix if the caller cannot, such as an editor. There is then no command or link."`
	Commands []string `json:"commands,omitempty" doc:"The commands to run, in order. A word in capitals, such as URL, is to be filled in."`
	Link     string   `json:"link,omitempty" doc:"The path of the console's page for the step."`
}

// RuntimeProblems lists the published objects of some zones that do not work.
type RuntimeProblems struct {
	Items      []RuntimeProblem `json:"items" doc:"Up to 1,000 problems, newest first."`
	Omitted    int              `json:"omitted,omitzero" doc:"The number of further problems."`
	Nodes      int              `json:"nodes" doc:"The number of connected nodes."`
	Unreported int              `json:"unreported,omitzero" doc:"The number of those whose problems are not fully known, because they run an earlier release or have too many."`
	Silent     int              `json:"silent,omitzero" doc:"The number of registered nodes that are no longer connected."`

	Limits   []RuntimeProblem `json:"limits,omitempty" doc:"The limits that nodes have reached. Each has the kind node, no zone, and the limit as its object."`
	Overlaps []ReleaseOverlap `json:"overlaps,omitempty" doc:"The previous releases whose assets nodes still serve. They are not problems."`
}

// ReleaseOverlap is a site's previous directory, from which nodes serve the assets that open tabs need.
type ReleaseOverlap struct {
	Zone      string    `json:"zone" doc:"The zone's name."`
	Host      string    `json:"host" doc:"The site."`
	Prefix    string    `json:"prefix,omitempty" doc:"The path prefix that has the directory, if any."`
	Directory string    `json:"directory" doc:"The previous directory."`
	Version   uint64    `json:"version,omitzero" doc:"The version that replaced it, if known."`
	Until     time.Time `json:"until" doc:"When the overlap ends, unless the site is purged before."`
}

// Problems returns the runtime problems of a zone, or of the workspace if zone is empty. An operator
// can name a zone of any workspace.
func (c *Client) Problems(ctx context.Context, zone string) (*RuntimeProblems, error) {
	query := url.Values{}
	if zone != "" {
		query.Set("zone", zone)
	}
	return get[RuntimeProblems](ctx, c, "/v1/problems", query)
}

// AllProblems returns the runtime problems of every workspace. It needs an operator's token.
func (c *Client) AllProblems(ctx context.Context) (*RuntimeProblems, error) {
	return get[RuntimeProblems](ctx, c, "/v1/problems", url.Values{"all": {"true"}})
}
