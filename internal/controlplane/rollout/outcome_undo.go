package rollout

import (
	"strings"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

// undoTag starts the stored reason of a rollout whose change was undone. The barrier stores nothing else
// that tells an undo from gdn rollout revert, so the tag must not change.
const undoTag = "undo: "

// UndoReason returns the reason with which p ends a rollout in order to undo target.
func UndoReason(p model.Principal, target string) string {
	return undoTag + model.Actor(p) + " undid " + target
}

// EndedByUndo reports whether a rollout was ended with an UndoReason.
func EndedByUndo(ro barrier.Rollout) bool {
	_, onRequest := ro.DecidedByOperator()
	return onRequest && strings.HasPrefix(ro.Reason, undoTag)
}
