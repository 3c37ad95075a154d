package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/policy"
)

// LabelNode sets labels on a node, identified by ID or name. An empty value removes the label, and
// other labels are unchanged. The caller must be an operator.
func (s *Nodes) LabelNode(ctx context.Context, p model.Principal, ref string, changes map[string]string) (model.Node, error) {
	if err := model.RequireOperator(p); err != nil {
		return model.Node{}, err
	}
	tooMany := model.Malformed("", "labels", "too_many_labels", "%v: remove some first", model.ErrTooManyLabels)
	if len(changes) > 2*policy.MaxLabels {
		return model.Node{}, tooMany
	}
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		if err := policy.Label(name + "=" + cmp.Or(changes[name], "removed")).Check(); err != nil {
			return model.Node{}, model.Malformed("", "labels", "label_invalid", "invalid label %.140q: %v", name+"="+changes[name], err)
		}
	}
	n, err := s.findNode(ctx, ref)
	if err != nil {
		return model.Node{}, err
	}
	a := s.audit.Entry(p, "", "node.label", n.Name)
	a.Detail = model.AuditDetail(map[string]any{"labels": changes})
	switch err := s.store.ChangeNodeLabels(ctx, n.ID, changes, a); {
	case errors.Is(err, model.ErrTooManyLabels):
		return model.Node{}, tooMany
	case err != nil:
		return model.Node{}, fmt.Errorf("label node %q: %w", ref, err)
	}
	return n, nil
}
