package host

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/source"
)

// Current returns the document that the next change must be based on. That is the source's
// document, unless this member has its own copy and the cohort has committed a newer version.
func (h *Host) Current(ctx context.Context) (source.Stored, error) {
	stored, err := h.cfg.Source.Read(ctx)
	if err != nil {
		return stored, err
	}
	committed := h.cohortHead(ctx).Committed
	if committed.Version <= stored.Version {
		return stored, nil
	}
	body, err := h.cfg.Rollouts.Artefacts.Get(ctx, committed.Digest)
	if err == nil {
		body, err = document.WithVersion(body, committed.Version)
	}
	if err != nil {
		return source.Stored{}, fmt.Errorf("read version %d from the rollout store: %w", committed.Version, err)
	}
	return source.Stored{Body: body, Version: committed.Version}, nil
}

// cohortHead returns the cohort's state if this member's source can fall behind it, and the zero
// Head otherwise. It also does so while the store is unreachable, when admit rejects changes.
func (h *Host) cohortHead(ctx context.Context) barrier.Head {
	r := h.cfg.Rollouts
	if _, ok := h.cfg.Source.(source.Advancer); !ok || r == nil || h.cfg.Source.Shared() {
		return barrier.Head{}
	}
	call, cancel := context.WithTimeout(ctx, r.callTimeout())
	defer cancel()
	view, err := r.Store.Look(call, barrier.MemberID(h.cfg.Process.MemberID))
	if err != nil {
		return barrier.Head{}
	}
	return view.Head
}

// save writes body to the source, with a version above any that the cohort is known to have used.
func (h *Host) save(ctx context.Context, body []byte, o PutOptions) (stored source.Stored, err error) {
	src, head := h.cfg.Source, h.cohortHead(ctx)
	used := usedVersion(head)
	switch {
	case o.Create:
		stored, err = src.CreateIfAbsent(ctx, body)
	case used == 0:
		stored, err = src.SaveIfVersion(ctx, *o.IfVersion, body)
	default:
		stored, err = src.Read(ctx)
		if have := max(stored.Version, head.Committed.Version); err == nil && have != *o.IfVersion {
			err = &source.VersionError{Have: have}
		}
	}
	if advancer, ok := src.(source.Advancer); ok && err == nil && used > 0 {
		return advancer.SaveAs(ctx, stored.Version, max(stored.Version, used)+1, body)
	}
	return stored, err
}

// usedVersion returns the highest version that the cohort is known to have used.
func usedVersion(head barrier.Head) uint64 {
	if head.Rollout == nil {
		return head.Committed.Version
	}
	return max(head.Committed.Version, head.Rollout.Version)
}
