package client

import "context"

// UndoRequest undoes a change, in whatever state it is.
type UndoRequest struct {
	Change  string   `json:"change,omitempty" doc:"The ID of a change, or a unique prefix. An operator can also name a version such as v12, or a rollback from one version to another such as v12-v10. The default is the caller's last change. If that is live, only a dry run may omit it; other requests get target_required."`
	DryRun  bool     `json:"dry_run,omitzero" doc:"Return the change, the action and the plan without changing anything."`
	Message string   `json:"message,omitempty" doc:"The reason to record in the history."`
	Accept  []string `json:"accept,omitempty" doc:"The accept values of the effects that are intended."`
}

// Values of UndoResult.Action.
const (
	UndoCancel   = "cancel"
	UndoEndTrial = "end_trial"
	UndoRevert   = "revert"
	UndoNothing  = "nothing"
)

// UndoResult is the outcome of an UndoRequest.
type UndoResult struct {
	Target *Change `json:"target" doc:"The change to undo, with its edits, as it was before the request. Pass its ID to carry out a dry run."`
	Action string  `json:"action" enum:"cancel,end_trial,revert,nothing" doc:"What undoes it: leaving the queue, ending its rollout, a new change, or nothing because it is not live."`
	Detail string  `json:"detail,omitempty" doc:"What else the caller should know, such as why there is nothing to undo, or why a revert is not published at once."`
	Cause  string  `json:"cause,omitempty" doc:"The detail without the commands that it suggests, if it suggests any."`
	Plan   *Plan   `json:"plan,omitzero" doc:"What the dry run of a revert would publish."`
	Change *Change `json:"change,omitzero" doc:"The new change of a revert. It is absent for a dry run."`
}

// Undo cancels a waiting change, ends its trial, or reverts it in the live and the saved zones. It
// leaves other changes alone.
func (c *Client) Undo(ctx context.Context, r UndoRequest) (*UndoResult, error) {
	return postOnce[UndoResult](ctx, c, "/v1/undo", r)
}
