package build

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// After a failover or restore, nodes may serve a newer version than the database's live one. A plan
// must then start from what they serve, or it would hide the changes that an apply undoes.

// served describes how the nodes differ from the database's live version.
type served struct {
	Lost       *archive.Copy // the version that nodes serve, if the history lacks it
	Unknown    string        // why a plan cannot be compared with what nodes serve, or ""
	unreported bool          // the database was restored, and waits for the nodes
}

// Recovering reports whether nothing has been published since the database lost history.
func (r *Saved) Recovering() bool { return r.Platform.Ahead != nil || r.Outdated() }

// Baseline returns the content that nodes serve, as far as it is known.
func (r *Saved) Baseline() *snapshot.Snapshot {
	if r.Lost != nil && !r.ForTenant {
		return r.Lost.Snapshot
	}
	return r.Old
}

// FindServed sets r.served during a recovery.
func (s *Builder) FindServed(ctx context.Context, r *Saved) error {
	r.unreported = r.Platform.Ahead == nil && s.state.Restore.Holding()
	if !r.Recovering() {
		return nil
	}
	live := model.Given(r.Live, model.SnapshotRow{})
	at, hash := archive.Position{Epoch: live.Epoch, Generation: r.Platform.Generation}, live.ContentHash
	c, err := s.archive.Copy(ctx)
	if err != nil {
		return err
	}
	if c != nil && !archive.PositionOf(c.Activation).Before(at) {
		if at, hash = archive.PositionOf(c.Activation), c.Activation.ContentHash; hash != live.ContentHash {
			r.Lost = c
		}
	}
	undecided, err := archive.Undecided(ctx, s.archive)
	if err != nil {
		return err
	}
	// The database has overtaken this version, and nodes have nothing newer.
	if r.Lost == nil && undecided.Version != 0 && archive.PositionOf(undecided).Before(at) && undecided.ContentHash != hash {
		if c != nil && c.Activation.ContentHash == undecided.ContentHash {
			r.Lost = c
		} else {
			r.Unknown = notSentBack(undecided.Version)
		}
	}
	missing, err := s.archive.Lost(ctx, model.Given(r.Platform.Ahead, model.AheadNode{}).Activation)
	if err != nil {
		return err
	}
	nodes, err := s.store.ListNodes(ctx)
	if err != nil {
		return fmt.Errorf("listing nodes: %w", err)
	}
	note := func(p archive.Position, version uint64, contentHash string) {
		if version != 0 && !p.Before(at) && contentHash != hash {
			r.Unknown = notSentBack(version)
		}
	}
	note(archive.PositionOf(missing), missing.Version, missing.ContentHash)
	for _, n := range nodes {
		if a := n.Acked; a != nil {
			note(archive.Position{Epoch: a.Epoch, Generation: a.Generation}, a.Version, a.ContentHash)
		}
	}
	wasSeen := func(n model.Node) bool { return !n.LastSeen.IsZero() }
	if c == nil && r.Unknown == "" && s.count.Polls.Load() == 0 && slices.ContainsFunc(nodes, wasSeen) &&
		!slices.ContainsFunc(nodes, func(n model.Node) bool { return n.LastSeen.After(s.clock.ToDatabase(s.started)) }) {
		r.Unknown = "no node has connected since this control plane started; nodes retry within a minute"
	}
	return nil
}

func notSentBack(version uint64) string {
	return fmt.Sprintf("nodes serve version %d, which the database has lost and no node has sent back; "+
		"nodes send it within a minute unless they run an older gdn", version)
}

// MarkUnseenChanges marks as disruptive what the zones' own lines cannot show: that a publication
// undoes lost changes, or that its effect is unknown.
func (pre *Preview) MarkUnseenChanges() {
	plan := pre.Plan
	if pre.unreported {
		plan.Warnings = append(plan.Warnings, snapshot.Problem{
			Code: live.CodeUnreported, Message: "Nodes may serve a newer version: " + live.ErrUnreported.Error() + ".",
		})
	}
	if pre.ForTenant {
		return
	}
	if pre.Unknown != "" {
		plan.Disruptive = true
		plan.Warnings = append(plan.Warnings, snapshot.Problem{
			Code: "served_unknown", Message: "This plan cannot be compared with what nodes serve, so it counts as disruptive: " + pre.Unknown + ".",
		})
	}
	if pre.Lost == nil {
		return
	}
	version := pre.Lost.Activation.Version
	plan.Warnings = append(plan.Warnings, snapshot.Problem{Code: "version_lost", Message: fmt.Sprintf(
		"This plan is compared with version %d, which nodes serve and the database has lost. To keep it, run gdn recover --adopt.", version)})
	lost, edited := ChangedIDs(pre.Old, pre.Lost.Snapshot), ChangedIDs(pre.Old, pre.Snap)
	for i := range plan.Zones {
		if z := &plan.Zones[i]; lost[z.ID] && !edited[z.ID] {
			z.Lines = append(z.Lines, snapshot.Line{Kind: "zone", Text: fmt.Sprintf("undoes changes of the lost version %d", version), Disruptive: true})
			z.Disruptive, plan.Disruptive = true, true
		}
	}
}

// ChangedIDs returns the zones that differ between two snapshots.
func ChangedIDs(old, next *snapshot.Snapshot) map[zone.ID]bool {
	ids := map[zone.ID]bool{}
	for _, c := range model.ChangedZones(old, next) {
		ids[c.Zone] = true
	}
	return ids
}

// reconnectTime is how long nodes may take to reach a control plane that has just started.
const reconnectTime = 90 * time.Second

// UnconfirmedBefore returns the start of this process, by the database's clock, while the database may
// have been restored without anyone knowing. That is so until a node that is not ahead has polled, or
// the nodes have had the time to. Afterwards, or if no node has ever connected, it returns the zero time.
func (s *Builder) UnconfirmedBefore(ctx context.Context) (time.Time, error) {
	confirmed := s.count.Polls.Load() > 0 && s.count.Ahead.Load() == 0
	if confirmed || s.clock.Now().Sub(s.started) > reconnectTime {
		return time.Time{}, nil
	}
	nodes, err := s.nodes.Active(ctx)
	if err != nil || !slices.ContainsFunc(nodes, func(n model.Node) bool { return !n.LastSeen.IsZero() }) {
		return time.Time{}, err
	}
	return s.clock.ToDatabase(s.started), nil
}
