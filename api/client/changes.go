package client

import (
	"context"
	"encoding/json/jsontext"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// ChangeSet is a list of operations on one zone. They take effect together or not at all.
type ChangeSet struct {
	Operations       []Operation `json:"operations" doc:"The operations, which run in order."`
	Message          string      `json:"message,omitempty" doc:"The reason to record in the history."`
	Publish          *bool       `json:"publish,omitzero" doc:"False changes only the saved zone. By default the operations change both the live and the saved zone, and other drafts stay pending."`
	DryRun           bool        `json:"dry_run,omitzero" doc:"Validate the operations and return their plan, without changing anything."`
	AcceptDisruption bool        `json:"accept_disruption,omitzero" doc:"Publish these operations with the cluster's rollout settings, whatever replay predicts. By default they take the safe path."`
	Accept           []string    `json:"accept,omitempty" doc:"The accept values of the effects that are intended."`
	AcceptRolledBack bool        `json:"accept_rolled_back,omitzero" doc:"Publish these operations even if they repeat an edit that was rolled back. A scoped token needs the action republish."`
	Override         string      `json:"override,omitempty" doc:"An operator's reason to publish during a freeze."`
}

// Operation changes one record set or object.
type Operation struct {
	Op       string         `json:"op" enum:"set,delete,add,remove" doc:"set replaces the item and delete removes it. add and remove change single values of a record set."`
	Kind     string         `json:"kind,omitempty" doc:"records, the default, or an object kind: ruleset, list, pool, load_balancer, cache_policy, tls_host, function or settings."`
	Name     string         `json:"name,omitempty" doc:"The name of the record set, absolute or relative to the zone, or the object's name, host or phase."`
	Type     string         `json:"type,omitempty" doc:"The type of the record set."`
	Contents []string       `json:"contents,omitempty" doc:"The values of the records, as in a zone file."`
	TTL      *uint32        `json:"ttl,omitzero" doc:"The TTL of the whole record set in seconds; 0 is automatic. If omitted, the set keeps its TTL."`
	ZeroTTL  bool           `json:"zero_ttl,omitzero" doc:"Serve the record set with a TTL of 0."`
	Proxied  *bool          `json:"proxied,omitzero" doc:"Whether the records are proxied. If omitted, they follow the existing records."`
	Value    jsontext.Value `json:"value,omitzero" doc:"The object, in the form that it has in a zone's exported configuration."`
	If       *Precondition  `json:"if,omitzero" doc:"What the item must be before the operation."`

	KeepManaged bool `json:"keep_managed,omitzero" doc:"Require consent if this tls_host would replace a managed certificate. Set it in a renewal hook."`
}

// Precondition describes the expected state of an item. It is compared with the live zone, or with
// the saved zone if the change set is not published.
type Precondition struct {
	Exists   *bool          `json:"exists,omitzero" doc:"Whether the item must exist."`
	Contents []string       `json:"contents,omitzero" doc:"All the values of the record set, in any order."`
	Value    jsontext.Value `json:"value,omitzero" doc:"The object, without secrets."`
}

// ChangeSetResult is the outcome of a change set.
type ChangeSetResult struct {
	Change *Change `json:"change,omitzero" doc:"The change in the queue. It is absent for a dry run and if publish is false."`
	// Operations is the request in normal form.
	Operations []Operation `json:"operations" doc:"The operations with normalised names and values."`
	Plan       *Plan       `json:"plan,omitzero" doc:"What a dry run would publish."`
}

// Values of Change.State.
const (
	ChangeQueued    = "queued"
	ChangeOnTrial   = "on_trial"
	ChangePublished = "published"
	ChangeServed    = "served"
	ChangeReverted  = "reverted"
	ChangeFailed    = "failed"
	ChangeCancelled = "cancelled"
)

// Values of Change.Method.
const (
	MethodDirect      = "direct"
	MethodCoordinated = "coordinated"
	MethodTrial       = "trial"
	MethodWatched     = "watched"
)

// Change is a request to publish some zones, which waits for its turn in the queue.
type Change struct {
	ID        string        `json:"id" doc:"The change's ID."`
	Kind      string        `json:"kind" enum:"operations,apply,automatic,rollback,revert" doc:"How the change was requested."`
	State     string        `json:"state" enum:"queued,on_trial,published,served,reverted,failed,cancelled" doc:"on_trial lasts from the start of a rollout to its outcome. A published change is shown as served while every node serves it."`
	Reason    *ChangeReason `json:"reason,omitzero" doc:"Why the change is waiting, or why it was not published."`
	Author    string        `json:"author" doc:"The author's email address, or system."`
	Message   string        `json:"message,omitempty" doc:"The author's reason."`
	Workspace string        `json:"workspace,omitempty" doc:"The name of the zones' workspace. It is absent if they belong to several."`
	Zones     []string      `json:"zones" doc:"The names of the zones."`

	Editors    []string `json:"editors,omitempty" doc:"Up to 20 of those who saved the edits that an apply publishes."`
	AgreedWith string   `json:"agreed_with,omitempty" doc:"The second person who agreed to an undo, if it needed one."`

	AcceptDisruption bool     `json:"accept_disruption,omitzero" doc:"The author accepted that it can interrupt traffic."`
	AcceptRolledBack bool     `json:"accept_rolled_back,omitzero" doc:"The author accepted that it repeats a rolled-back edit."`
	Safe             bool     `json:"safe,omitzero" doc:"The change takes the safe path: replay, and a trial and a bake if replay cannot judge it."`
	Accept           []string `json:"accept,omitempty" doc:"The effects that the author accepted."`
	Reverts          string   `json:"reverts,omitempty" doc:"The ID of the change that this one undoes."`

	Version    uint64 `json:"version,omitzero" doc:"The last version that contained the change."`
	Generation uint64 `json:"generation,omitzero" doc:"The generation of that version."`
	Rollout    string `json:"rollout,omitempty" doc:"The ID of the last rollout that contained the change. Only operators and the scoped tokens of its author see it."`
	Method     string `json:"method,omitempty" enum:"direct,coordinated,trial,watched" doc:"How that version was published. watched is a direct publication with a bake."`
	Replay     string `json:"replay,omitempty" doc:"What replay covered before that publication, or why it did not run."`
	Undone     bool   `json:"undone,omitzero" doc:"A later rollback or revert has undone the published change, and the live version has none of it."`
	Nodes      int    `json:"nodes" doc:"The number of nodes that should serve the change."`
	Serving    int    `json:"serving" doc:"The number of nodes that have reported that they serve it."`

	Warnings []string `json:"warnings,omitempty" doc:"The first new things that replay found not to work, although no visitor depends on them yet."`

	Result []Statement `json:"result,omitempty" doc:"What there is to say about a change that nodes have served. Listings omit it. The nodes' present problems are included only if the change is requested by its ID, without wait."`

	Bake      *Bake  `json:"bake,omitzero" doc:"Its bake, while that runs. Listings omit it."`
	Unsettled bool   `json:"unsettled,omitzero" doc:"Failures rose in its trial, and a rollback may follow within 90 s. Poll the change until this is false before you report success. Listings omit it."`
	Writes    string `json:"writes,omitempty" doc:"For a move, whether the new origin accepted writes during the trial and bake. Listings omit it."`
	Untried   string `json:"untried,omitempty" doc:"The first kinds of writes and signed-in requests that used to succeed, and that its trial did not see. Listings omit it."`

	AffectedHosts []string `json:"affected_hosts,omitzero" doc:"The hosts that the change can affect, once it has a version. A wildcard stands for the names below it. It is absent if that may be every host of its zones."`
	OthersFailed  string   `json:"others_failed,omitempty" doc:"The failures that rose during its trial on hosts that the change does not affect. Listings omit it."`

	// These four fields are set only when one change is requested by its ID.
	FailuresRose string    `json:"failures_rose,omitempty" doc:"The failures that rose during the trial that confirmed the change. Listings omit it."`
	CanCancel    bool      `json:"can_cancel,omitzero" doc:"The caller may cancel the change now. Listings omit it."`
	CanRevert    bool      `json:"can_revert,omitzero" doc:"The caller may revert the change now. Listings omit it."`
	Edits        []string  `json:"edits,omitempty" doc:"What the change does, one line for each of up to 100 items. Listings omit it."`
	CreatedAt    time.Time `json:"created_at" doc:"When the change joined the queue."`
	UpdatedAt    time.Time `json:"updated_at" doc:"When its state last changed."`
	Seen         string    `json:"seen" doc:"Pass it as seen to wait until the change differs."`
	// Absent is nil if every node is present.
	Absent *Absence `json:"absent,omitzero"`
}

// Bake describes the watch that nodes keep on a live change.
type Bake struct {
	Version       uint64    `json:"version" doc:"The version that published the change."`
	Until         time.Time `json:"until" doc:"When the bake ends, unless it warns of failures then."`
	RollbackUntil time.Time `json:"rollback_until,omitzero" doc:"Until when harm rolls the change back. It is absent once harm only causes a warning."`
}

// Done reports whether waiting longer cannot improve the outcome.
func (c *Change) Done() bool {
	return c.Undone || c.State != ChangeQueued && c.State != ChangeOnTrial && c.State != ChangePublished
}

// ChangeReason explains the state of a change.
type ChangeReason struct {
	Code    string    `json:"code" doc:"A stable identifier, such as draft_conflict or harmful."`
	Message string    `json:"message" doc:"The cause and, if known, the fix."`
	Cause   string    `json:"cause,omitempty" doc:"The message without its fix, if the two are known apart."`
	Errors  []Problem `json:"errors,omitempty" doc:"The invalid or disruptive parts of the change."`
	Ways    []Way     `json:"ways,omitempty" doc:"The fixes that follow the cause, with their commands."`
	// Effects is set if replay or a trial stopped the change.
	Effects []ImpactEffect `json:"effects,omitempty" doc:"The harmful effects that stopped the change. To accept one, send the change again with its accept value."`
}

// ChangeOptions selects changes.
type ChangeOptions struct {
	PageOptions
	Zone string // a name
	Open bool   // only changes that are queued or on trial
}

// RevertRequest undoes one change.
type RevertRequest struct {
	Message          string   `json:"message,omitempty" doc:"The reason to record in the history."`
	DryRun           bool     `json:"dry_run,omitzero" doc:"Return the plan without changing anything."`
	AcceptDisruption bool     `json:"accept_disruption,omitzero" doc:"Revert with the cluster's rollout settings, whatever replay predicts. By default the revert takes the safe path."`
	Accept           []string `json:"accept,omitempty" doc:"The accept values of the effects that are intended."`
	AcceptRolledBack bool     `json:"accept_rolled_back,omitzero" doc:"Revert even if that repeats an edit that was rolled back."`
}

// RevertResult is the outcome of a RevertRequest.
type RevertResult struct {
	Change *Change `json:"change,omitzero" doc:"The new change. It is absent for a dry run."`
	Plan   *Plan   `json:"plan,omitzero" doc:"What a dry run would publish."`
}

// Freeze says whether publishing is stopped.
type Freeze struct {
	Frozen bool      `json:"frozen" doc:"While true, changes wait in the queue. Only operators' rollbacks and reverts, and applies with an override, are published."`
	Reason string    `json:"reason,omitempty" doc:"The operator's reason. Only operators see it."`
	By     string    `json:"by,omitempty" doc:"Who froze publishing. Only operators see it; requests ignore it."`
	Since  time.Time `json:"since,omitzero" doc:"When publishing was frozen. Requests ignore it."`
}

// ChangeZone sends a change set. It returns once the change is live or has to wait; see
// [Client.AwaitChange]. If the response is lost, it retries once with the same Idempotency-Key.
func (c *Client) ChangeZone(ctx context.Context, zone string, set ChangeSet) (*ChangeSetResult, error) {
	return postOnce[ChangeSetResult](ctx, c, path("v1", "zones", zone, "changes"), set)
}

// Changes lists changes, newest first. Operators see those of every workspace.
func (c *Client) Changes(ctx context.Context, o ChangeOptions) (*Page[Change], error) {
	q := url.Values{}
	if o.Zone != "" {
		q.Set("zone", o.Zone)
	}
	if o.Open {
		q.Set("open", "true")
	}
	return get[Page[Change]](ctx, c, "/v1/changes", o.values(q))
}

// Change returns one change.
func (c *Client) Change(ctx context.Context, id string) (*Change, error) {
	return get[Change](ctx, c, path("v1", "changes", id), nil)
}

// AwaitChange long-polls a change. It returns when Change.Seen differs from seen, the change is
// done, or wait elapses. The wait is truncated to whole seconds and must not exceed 55s.
func (c *Client) AwaitChange(ctx context.Context, id, seen string, wait time.Duration) (*Change, error) {
	q := url.Values{"wait": {strconv.Itoa(int(wait / time.Second))}}
	if seen != "" {
		q.Set("seen", seen)
	}
	return get[Change](ctx, c, path("v1", "changes", id), q)
}

// CancelChange removes a queued change from the queue. It is idempotent.
func (c *Client) CancelChange(ctx context.Context, id string) (*Change, error) {
	return exchange[Change](ctx, c, http.MethodPost, path("v1", "changes", id, "cancel"), nil)
}

// RevertChange queues a change that undoes a published one and keeps later ones.
func (c *Client) RevertChange(ctx context.Context, id string, r RevertRequest) (*RevertResult, error) {
	return postOnce[RevertResult](ctx, c, path("v1", "changes", id, "revert"), r)
}

// Freeze reports whether publishing is frozen.
func (c *Client) Freeze(ctx context.Context) (*Freeze, error) {
	return get[Freeze](ctx, c, "/v1/freeze", nil)
}

// SetFreeze freezes or resumes publishing. Operators only.
func (c *Client) SetFreeze(ctx context.Context, f Freeze) (*Freeze, error) {
	return exchange[Freeze](ctx, c, http.MethodPut, "/v1/freeze", f)
}
