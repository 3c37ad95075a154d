package build

import (
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// keyWarnings warns if the control plane cannot authenticate the live version, which happens when
// its signing key is replaced and the old public key is not kept.
func (r *Saved) keyWarnings() []snapshot.Problem {
	e, ok := errors.AsType[*model.TargetError](r.Unverified)
	if !ok || e.Code != model.CodeVersionUnverified {
		return nil
	}
	return []snapshot.Problem{{Code: e.Code, Message: fmt.Sprintf(
		"Live version %d is signed with key %s, which this control plane does not know, so a rollback to it or to an earlier "+
			"version will fail, even in an emergency. Add the old public key to GUARDYN_CONFIG_RETIRED_KEYS and restart.", e.Version, e.Key)}}
}
