package rollout

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
)

// A watched publication is direct, and has a bake. Nodes learn of it from a preview whose terms have
// a bake. Once the version is live, that preview becomes the observation of the bake.

// maxWatchers limits the nodes that watch. They do not know their number, and up to this many the
// interval between reports does not depend on it.
const maxWatchers = 100

func watchID(version uint64) string { return fmt.Sprintf("v%d", version) }

// WatchedVersion returns the version that an observation watches, or 0 if it is of a rollout.
func WatchedVersion(id string) uint64 {
	digits, ok := strings.CutPrefix(id, "v")
	version, err := strconv.ParseUint(digits, 10, 64)
	if !ok || err != nil {
		return 0
	}
	return version
}

// AnnounceWatch asks the nodes to watch a version that is about to be published directly. It reports
// whether any will.
func (s *Previews) AnnounceWatch(ctx context.Context, h *Method, change Sides, base uint64) (watching bool, err error) {
	o := Observation{ID: watchID(change.Next.Meta().Version), Base: base, Margin: h.Margin, Terms: TrialTerms{BakeMS: h.Watch.Milliseconds()}}
	o.OnlyWarns = h.onlyWarns
	members, err := s.ask(ctx, o, change, maxWatchers)
	if errors.Is(err, seal.ErrPreviewTooLarge) {
		return false, nil
	}
	for _, m := range members {
		// A node that watches replays nothing. A released node takes the preview for an ordinary one.
		watching = watching || m.Report != nil && m.Report.Impact == nil && m.Report.Error == ""
	}
	if err == nil && !watching {
		err = s.store.DeletePreview(ctx, o.ID)
	}
	return watching, err
}

// watchedRollout describes a watched publication as a confirmed rollout. It returns
// barrier.ErrUnknown unless the version has been published.
func (b *Bakes) watchedRollout(ctx context.Context, o Observation) (ro barrier.Rollout, seats []barrier.Seat, err error) {
	row, err := b.store.SnapshotByVersion(ctx, WatchedVersion(o.ID))
	if errors.Is(err, model.ErrNotFound) || err == nil && len(row.Generations) == 0 {
		err = barrier.ErrUnknown
	}
	if err != nil {
		return ro, nil, err
	}
	for _, id := range o.Nodes {
		seats = append(seats, barrier.Seat{Member: barrier.MemberID(id)})
	}
	ro.ID, ro.State, ro.Version, ro.Generation = barrier.RolloutID(o.ID), barrier.Confirmed, row.Version, row.Generations[0]
	ro.EpochSize, ro.Soak, ro.DecidedAt = len(seats), safeSoak, o.CreatedAt
	return ro, seats, nil
}

// followPreview turns the preview of a watched publication into its bake once it is live, and deletes
// a preview whose control plane has died.
func (b *Bakes) followPreview(ctx context.Context, o Observation) error {
	if WatchedVersion(o.ID) != 0 {
		switch _, _, err := b.watchedRollout(ctx, o); {
		case err == nil:
			return b.store.UpdateObservation(ctx, o.ID, func(o *Observation, _ *RolloutEvidence) { o.Preview = false })
		case !errors.Is(err, barrier.ErrUnknown):
			return err
		}
	}
	if b.clock.DatabaseNow().Sub(o.CreatedAt) > previewLifetime {
		return b.store.DeletePreview(ctx, o.ID)
	}
	return nil
}

// rolloutRow returns what a webhook event says about the rollout or watched publication.
func (b *Bakes) rolloutRow(ctx context.Context, ro barrier.Rollout) ([]model.RolloutRow, error) {
	if WatchedVersion(string(ro.ID)) == 0 {
		return b.store.RolloutRows(ctx, []barrier.RolloutID{ro.ID})
	}
	v, err := b.store.SnapshotByVersion(ctx, ro.Version)
	return []model.RolloutRow{{
		ID: ro.ID, Kind: seal.KindApply, Version: v.Version, Generation: ro.Generation, ContentHash: v.ContentHash, Message: v.Message, By: v.CreatedBy,
	}}, err
}
