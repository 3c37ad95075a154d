package client

import (
	"context"
	"net/url"
	"time"

	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

// TimelineEntry is something that happened to a zone, or that waits to happen.
type TimelineEntry struct {
	ID      string    `json:"id" doc:"What an undo takes: a change's ID, a version such as v12, or a rollback from one version to another such as v12-v10."`
	Source  string    `json:"source" enum:"change,version,rollback" doc:"A change of the queue, a version that has no change, or a rollback of all zones."`
	Action  string    `json:"action" enum:"add,change,remove" doc:"What it does to the zone."`
	Summary string    `json:"summary" doc:"A generated description for people, such as \"www: origin a → b\"."`
	Author  string    `json:"author,omitempty" doc:"Who made it. It is absent if the caller may not know."`
	Message string    `json:"message,omitempty" doc:"The author's reason. Only operators see one that can concern other workspaces."`
	At      time.Time `json:"at" doc:"When it was requested."`
	State   string    `json:"state" doc:"The outcome, as the state of a change. Only a change is ever shown as served."`
	Undone  bool      `json:"undone,omitzero" doc:"It was published, and has been undone since."`
	CanUndo bool      `json:"can_undo,omitzero" doc:"The caller may request an undo. A later edit of the same item can still prevent it."`
	Rollout string    `json:"rollout,omitempty" doc:"The ID of its rollout, if the caller may see one."`
	Change  *Change   `json:"change,omitzero" doc:"The change, if that is the source."`

	Editors []string `json:"editors,omitempty" doc:"Who saved the edits that the author published, if that is known."`

	Version  uint64 `json:"version,omitzero" doc:"The version that contains it, or that a rollback made live."`
	Previous uint64 `json:"previous,omitzero" doc:"The version that this one replaced. It is absent without a zone."`
	Restores uint64 `json:"restores,omitzero" doc:"The version that introduced the content that a rollback restored. It is absent without a zone."`
	Undoes   uint64 `json:"undoes,omitzero" doc:"The version whose edits a bake rolled back, while later edits stayed. It is absent without a zone."`
	Live     bool   `json:"live,omitzero" doc:"The zone's live content comes from this version. It is absent without a zone."`
	Pruned   bool   `json:"pruned,omitzero" doc:"The version's content was deleted. It is absent without a zone."`

	// These fields are set only with TimelineOptions.Accepted.
	Zone      string `json:"zone,omitempty" doc:"The zone that the accepted harm concerns, if the request has accepted."`
	Accepted  string `json:"accepted,omitempty" doc:"The harm that its author accepted or overrode, if the request has accepted."`
	Predicted bool   `json:"predicted,omitzero" doc:"The accepted harm was predicted, and was not only a risk."`
	Conflict  string `json:"conflict,omitempty" doc:"Why an undo would conflict, and what to do instead, if the request has accepted."`

	BuiltAt time.Time `json:"built_at,omitzero" doc:"When its version was built. A listing without a zone omits it."`
	DNSOnly bool      `json:"dns_only,omitzero" doc:"It is known to edit only records that cannot affect HTTP."`
	Hosts   []string  `json:"hosts,omitempty" doc:"The hosts whose sites, addresses or certificates it edits, if it edits nothing that all hosts share."`

	Names *TimelineNames `json:"names,omitzero" doc:"What its edits name, if it edits something that hosts may share. It is absent if that is unknown."`

	// These fields are set only when one entry is requested.
	UndoneBy        *TimelineUndo     `json:"undone_by,omitzero" doc:"What has undone it, if that is among the zone's latest entries. Listings omit it."`
	AcceptedEffects []string          `json:"accepted_effects,omitempty" doc:"The effects that its author accepted, in words. Listings omit it."`
	Diff            []plan.ZoneChange `json:"diff,omitempty" doc:"The objects of each zone before and after, as in a verbose plan. Operations have none until they leave the queue. Listings omit it."`
	NoDiff          string            `json:"no_diff,omitempty" doc:"Why the differences are unknown, such as a pruned version. Listings omit it."`
}

// TimelineNames lists what the edits of an entry name.
type TimelineNames struct {
	Hosts []string `json:"hosts,omitempty" doc:"The hosts of the edited sites, addresses and certificates, and those in the edited rules."`
	Pools []string `json:"pools,omitempty" doc:"The edited pools."`
}

// TimelineUndo is the entry that has undone another.
type TimelineUndo struct {
	ID     string    `json:"id" doc:"The entry's ID."`
	Author string    `json:"author,omitempty" doc:"Who made it, or system for a bake. It is absent if the caller may not know."`
	Reason string    `json:"reason,omitempty" doc:"Its message, or the harm that a bake found."`
	At     time.Time `json:"at" doc:"When it took effect."`
}

// TimelineOptions selects entries.
type TimelineOptions struct {
	PageOptions
	Zone  string // a name; if it is empty, the timeline has only the changes, but of all zones
	Open  bool   // only changes that are queued or on trial
	Entry string // only the entry with this ID, and with its Diff
	// Accepted selects the live entries of the last day whose harm was accepted or overridden. They come
	// on one page, which prefers each author's largest harm, and then predicted harm.
	Accepted bool
	// Runs lists only the last of consecutive dynamic updates of Zone. Its Message counts them.
	Runs bool
}

// Timeline lists what happened to a zone, newest first. A page can have fewer items than its limit.
// Operators can name a zone of any workspace.
func (c *Client) Timeline(ctx context.Context, o TimelineOptions) (*Page[TimelineEntry], error) {
	q := url.Values{}
	if o.Zone != "" {
		q.Set("zone", o.Zone)
	}
	if o.Open {
		q.Set("open", "true")
	}
	if o.Runs {
		q.Set("runs", "true")
	}
	if o.Accepted {
		q.Set("accepted", "true")
	}
	if o.Entry != "" {
		q.Set("entry", o.Entry)
	}
	return get[Page[TimelineEntry]](ctx, c, "/v1/timeline", o.values(q))
}
