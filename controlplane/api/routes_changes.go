package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/result"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/controlplane/undo"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

func (h *Handler) changeRoutes() []*route {
	changes := h.plane.Publish().Changes
	keyed := []string{headerIdempotencyKey}
	return []*route{
		write(route{
			method: http.MethodPost, pattern: "/v1/zones/{zone}/changes", access: forUsers, role: "editor", scope: scopeEditRecords,
			headers: keyed, accepted: true, slow: true, limit: MaxLargeBody,
			createsIf: func(in any) bool { // otherwise the change holds the key
				set := in.(client.ChangeSet)
				return !set.DryRun && !model.Given(set.Publish, true)
			},
			summary: "Run operations on the live and the saved zone, or queue them (202)",
		}, h.changeZone),
		read(route{
			pattern: "/v1/changes", access: forUsers, role: "viewer", scope: scopeStatus, query: []string{"zone", "open", "limit", "cursor"},
			summary: "List the workspace's changes, or all for an operator, newest first",
		}, h.listChanges),
		read(route{
			pattern: "/v1/changes/{change}", access: forUsers, role: "viewer", scope: scopeStatus, query: []string{"wait", "seen"}, slow: true,
			summary: "Return a change, or wait until its state differs",
		}, h.awaitChange),
		act(route{
			pattern: "/v1/changes/{change}/cancel", access: forUsers, role: "viewer", scope: scopePublishRecords,
			summary: "Take a waiting change out of the queue",
		}, func(c *call) (*client.Change, error) {
			v, err := changes.Cancel(c.r.Context(), c.principal, c.param("change"))
			if err != nil {
				return nil, err
			}
			return changeOf(&v), nil
		}),
		write(route{
			method: http.MethodPost, pattern: "/v1/changes/{change}/revert", access: forUsers, role: "editor", scope: scopePublishRecords,
			headers: keyed, accepted: true, slow: true,
			summary: "Undo one published change and keep later ones, or queue that (202)",
		}, h.revertChange),
		write(route{
			method: http.MethodPost, pattern: "/v1/undo", access: forUsers, role: "editor", scope: scopePublishRecords,
			headers: keyed, accepted: true, slow: true,
			summary: "Cancel a change, end its trial or revert it, or queue its revert (202)",
		}, h.undo),
		read(route{
			pattern: "/v1/freeze", access: forUsers, role: "viewer", scope: scopeStatus, summary: "Report whether publishing is frozen",
		}, func(c *call) (client.Freeze, error) {
			f, frozen, err := changes.Freeze(c.r.Context(), c.principal)
			return client.Freeze{Frozen: frozen, Reason: f.Reason, By: f.By, Since: f.Since}, err
		}),
		write(route{
			method: http.MethodPut, pattern: "/v1/freeze", access: forOperators, summary: "Freeze or resume publishing",
		}, func(c *call, in client.Freeze) (client.Freeze, error) {
			f, err := changes.SetFreeze(c.r.Context(), c.principal, in.Frozen, in.Reason)
			return client.Freeze{Frozen: f.Active(), Reason: f.Reason, By: f.By, Since: f.Since}, err
		}),
	}
}

func (h *Handler) changeZone(c *call, in client.ChangeSet) (*client.ChangeSetResult, error) {
	key, err := c.idempotencyKey()
	if err != nil {
		return nil, err
	}
	set := publish.ChangeSet{
		ChangeOptions: publish.ChangeOptions{
			Message: in.Message, AcceptDisruption: in.AcceptDisruption, Accept: in.Accept, AcceptRolledBack: in.AcceptRolledBack,
			Override: in.Override, DryRun: in.DryRun, IdempotencyKey: key,
		},
		Ops:      opTextsOf(in.Operations),
		SaveOnly: !model.Given(in.Publish, true),
	}
	res, err := h.plane.Publish().Changes.Submit(context.WithoutCancel(c.r.Context()), c.principal, c.param("zone"), set)
	if err != nil {
		return nil, err
	}
	out := &client.ChangeSetResult{Change: c.submitted(res), Plan: dryRunOf(res)}
	for _, op := range res.Ops {
		out.Operations = append(out.Operations, operationOf(op))
	}
	return out, nil
}

func opTextsOf(ops []client.Operation) (texts []change.OpText) {
	for _, op := range ops {
		condition := model.Given(op.If, client.Precondition{})
		texts = append(texts, change.OpText{
			Action: change.Action(op.Op), Kind: op.Kind, Name: op.Name, Type: op.Type, Contents: op.Contents,
			TTL: op.TTL, ZeroTTL: op.ZeroTTL, Proxied: op.Proxied, Value: op.Value, KeepManaged: op.KeepManaged,
			IfExists: condition.Exists, IfContents: condition.Contents, IfValue: condition.Value,
		})
	}
	return texts
}

func (h *Handler) revertChange(c *call, in client.RevertRequest) (*client.RevertResult, error) {
	key, err := c.idempotencyKey()
	if err != nil {
		return nil, err
	}
	res, err := h.plane.Undo().Revert(context.WithoutCancel(c.r.Context()), c.principal, c.param("change"), publish.ChangeOptions{
		Message: in.Message, AcceptDisruption: in.AcceptDisruption, Accept: in.Accept, AcceptRolledBack: in.AcceptRolledBack,
		DryRun: in.DryRun, IdempotencyKey: key,
	})
	if err != nil {
		return nil, err
	}
	return &client.RevertResult{Change: c.submitted(res), Plan: dryRunOf(res)}, nil
}

func (h *Handler) undo(c *call, in client.UndoRequest) (*client.UndoResult, error) {
	key, err := c.idempotencyKey()
	if err != nil {
		return nil, err
	}
	res, err := h.plane.Undo().Undo(context.WithoutCancel(c.r.Context()), c.principal, undo.Request{
		Change: in.Change, Message: in.Message, Accept: in.Accept, DryRun: in.DryRun, IdempotencyKey: key,
	})
	if err != nil {
		return nil, err
	}
	target := changeOf(&res.Target)
	target.Edits = change.DescribeFor(c.principal, res.Target.Change)
	return &client.UndoResult{
		Target: target, Action: string(res.Action), Detail: res.Detail, Cause: res.Cause,
		Plan: dryRunOf(res.ChangeResult), Change: c.submitted(res.ChangeResult),
	}, nil
}

// dryRunOf returns the plan of a dry run with its impact, or nil.
func dryRunOf(res publish.ChangeResult) *client.Plan {
	plan := planOf(res.Plan, nil)
	if plan != nil {
		plan.Impact = res.Impact
	}
	return plan
}

// submitted converts the change of a request, and selects status 202 if it has no outcome yet.
func (c *call) submitted(res publish.ChangeResult) *client.Change {
	if res.Replayed {
		c.replayed()
	}
	c.accepted = res.Change != nil && !res.Change.State.Final()
	return changeOf(res.Change)
}

func (h *Handler) listChanges(c *call) (none client.Page[client.Change], err error) {
	page, err := c.page()
	if err != nil {
		return none, err
	}
	open, err := c.flag("open")
	if err != nil {
		return none, err
	}
	l, err := h.plane.Publish().Changes.List(c.r.Context(), c.principal, publish.ChangeQuery{Zone: c.args["zone"], Open: open}, page)
	return pageOf(l, func(v publish.ChangeView) client.Change { return *changeOf(&v) }), err
}

func (h *Handler) awaitChange(c *call) (*client.Change, error) {
	wait, err := c.seconds("wait", nodeproto.MaxWait)
	if err != nil {
		return nil, err
	}
	v, err := h.plane.Publish().Changes.Await(c.r.Context(), c.principal, c.param("change"), c.args["seen"], wait, h.draining.Done())
	if err != nil {
		return nil, err
	}
	out := changeOf(&v)
	out.Edits, out.CanCancel, out.CanRevert = change.DescribeFor(c.principal, v.Change), v.CanCancel(c.principal), v.CanRevert(c.principal)
	// A long poll follows the delivery, and must not read every node's report at each step.
	if isLive := v.State == change.Published && !v.Undone; isLive && out.Result != nil && wait == 0 {
		reader := model.RightsOf(c.principal, v.Workspace == c.principal.Workspace)
		out.Result = result.WithProblems(out, c.problemsAfter(out.Zones), reader)
	}
	return out, nil
}

// problemsAfter returns runtime problems that include those of some zones, or nil if they cannot be read.
func (c *call) problemsAfter(zones []string) *client.RuntimeProblems {
	q := fleet.ProblemQuery{All: model.RequireOperator(c.principal) == nil}
	if len(zones) == 1 { // the limit of a list then cannot hide its problems
		q.Zone = zones[0]
	}
	list, err := c.runtimeProblems(q)
	if err != nil && !errors.Is(err, model.ErrNotFound) { // the change may have removed the zone
		return nil
	}
	return c.runtimeProblemsOf(list)
}

// changeOf converts v to its API form. It returns nil if v is nil.
func changeOf(v *publish.ChangeView) *client.Change {
	if v == nil {
		return nil
	}
	out := &client.Change{
		ID: v.ID, Kind: string(v.Kind), State: string(v.State), Author: v.Author.String(), Message: v.Message, Workspace: v.WorkspaceName,
		AcceptDisruption: v.Consent.Disruption, AcceptRolledBack: v.Consent.RolledBack, Reverts: v.Reverts,
		Safe: v.Safe, Accept: v.Accept, Method: v.Checks.Method, Replay: v.Checks.Replay, FailuresRose: v.FailuresRose,
		Version: v.Version, Generation: v.Generation, Rollout: string(v.Rollout), Undone: v.Undone, Nodes: v.Nodes, Serving: v.Serving,
		CreatedAt: v.CreatedAt.UTC(), UpdatedAt: v.UpdatedAt.UTC(), Seen: v.Seen(), Absent: result.AbsenceOf(v.Absent),
		Editors: v.Editors, AgreedWith: v.AgreedWith,
	}
	seen := publish.AftermathOf(v)
	out.Writes, out.OthersFailed = seen.Writes, seen.OtherRises
	out.Untried = seen.Untried
	out.AffectedHosts = change.HostsOf(v.Change).List()
	if !v.Undone {
		out.Bake = bakeOf(seen.Bake)
		out.Unsettled = seen.Awaited
	}
	if v.Served() {
		out.State = client.ChangeServed
	}
	out.Reason = reasonOf(cmp.Or(v.Reason, v.Withheld))
	out.Warnings = result.Warnings(v.Change)
	out.Result = v.Result
	for _, z := range v.Zones {
		out.Zones = append(out.Zones, z.Name.String())
	}
	out.Zones = slices.Compact(slices.Sorted(slices.Values(out.Zones)))
	return out
}

func bakeOf(b rollout.RunningBake) *client.Bake {
	if b.Version == 0 {
		return nil
	}
	return new(client.Bake(b))
}

func reasonOf(r *change.Reason) *client.ChangeReason {
	if r == nil {
		return nil
	}
	return &client.ChangeReason{Code: r.Code, Message: r.Message, Cause: r.Cause, Ways: r.Ways, Errors: problemsOf(r.Problems), Effects: r.Effects}
}

// operationOf returns an operation in normal form, without its precondition and secrets.
func operationOf(op change.Op) client.Operation {
	out := client.Operation{Op: string(op.Action), Kind: cmp.Or(op.Item.Kind, change.RecordsKind), Name: op.Item.Name}
	if k, err := kinds.Lookup(op.Item.Kind); err == nil {
		if op.Action == change.Set {
			out.Value, _ = k.JSON.ForViewer([]byte(cmp.Or(op.Value.Body, "{}"))) // the body is in its normal form
		}
		return out
	}
	out.Type = op.Item.Type.String()
	for _, r := range op.Value.Records {
		out.Contents, out.ZeroTTL = append(out.Contents, r.Content), r.ZeroTTL
		if !op.KeepTTL {
			out.TTL = new(r.EffectiveTTL())
		}
		if !op.KeepProxied {
			out.Proxied = new(r.Proxied)
		}
	}
	return out
}

// reasonStatus returns the HTTP status for a refused change.
func reasonStatus(r *change.Reason) int {
	switch r.Code {
	case change.CodeProblems:
		return http.StatusUnprocessableEntity
	case change.CodePrecondition:
		return http.StatusPreconditionFailed
	}
	return http.StatusConflict
}
