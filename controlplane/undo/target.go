package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// A target is what a request undoes. A publication without a change of its own, such as an apply of all
// zones, is described as if it had one.
type target struct {
	publish.ChangeView
	notUrgent string // why its revert is an ordinary safe change, if it is
	// These fields are set only for such a publication.
	wholeVersion uint64           // the version, unless it is a rollback
	replaced     uint64           // the version that was live before
	open         *barrier.Rollout // its rollout, if that is open
}

// isLive reports whether the live version has something of the target.
func (t *target) isLive() bool {
	changedNothing := len(t.Zones) == 0 || (t.Reason != nil && t.Reason.Code == change.CodeNoChanges)
	return t.State == change.Published && !t.Undone && !changedNothing && !wasRedundant(t.Change)
}

// isRedo reports whether reverting the target brings back a change that was undone.
func (t *target) isRedo() bool { return t.IsUndo() && !t.Redo }

// wasRedundant reports whether published operations altered nothing, because an earlier change of the same
// version had done the same. c must have its content.
func wasRedundant(c *change.Change) bool {
	alters := func(z change.ZoneContent) bool { return z.Add || z.Remove || len(z.Edits) > 0 }
	return c.State == change.Published && c.Kind == change.KindOps && !slices.ContainsFunc(c.Content.Zones, alters)
}

// choose returns the ID of what a request undoes.
func (s *Undo) choose(ctx context.Context, p model.Principal, r Request) (string, error) {
	if r.Change != "" {
		return r.Change, nil
	}
	// For a retry, the caller's last change is the request's own.
	if first := s.firstAttempt(ctx, p, r.IdempotencyKey); first != nil && first.Reverts != "" && !r.DryRun {
		return first.Reverts, nil
	}
	if err := s.checkHistory(ctx, p); err != nil {
		return "", err
	}
	last, err := s.lastChange(ctx, p)
	if err != nil {
		return "", err
	}
	if model.RequireOperator(p) == nil {
		whole, err := s.queue.LastPublication(ctx, model.Actor(p))
		if err != nil && !errors.Is(err, model.ErrNotFound) {
			return "", err
		}
		if err == nil && s.isLater(whole, last) {
			return idOf(whole), nil
		}
	}
	if last == nil {
		if cause, advice := s.skippedRenewals(ctx, p, time.Time{}); cause != "" {
			return "", change.Because(change.CodeTarget, "you have no recent change to undo, and %s%s", cause, advice)
		}
		return "", change.Because(change.CodeTarget, "you have made no change in the last %.0f days; "+
			"name one from gdn history --zone ZONE, or drop unpublished edits with gdn discard ZONE", change.Retention.Hours()/24)
	}
	return last.ID, nil
}

// errUnnamed refuses to revert the caller's last change t unless the request names it. A refused edit
// leaves no change, so after one the caller's last change is an earlier one that they still want.
func errUnnamed(p model.Principal, t *target) error {
	id := shortid.Of(t.ID)
	edits := strings.Join(plural.FirstLines(change.DescribeFor(p, t.Change), 3), ", ")
	why := change.Because(change.CodeTarget, "an undo must name a change that is live, and your last one is %s (%s)", id, edits)
	return change.WithWays(why, remedy.UndoThis.By(remedy.Line("undo", id)))
}

// firstAttempt returns the change that an earlier request made with an idempotency key, or nil.
func (s *Undo) firstAttempt(ctx context.Context, p model.Principal, key string) *change.Change {
	if key == "" {
		return nil
	}
	first, err := s.queue.ByKey(ctx, p.UserID, key, s.clock.DatabaseNow().Add(-model.ReplayAge))
	if err != nil {
		return nil // the queue checks the key again
	}
	return first
}

// isRetry reports whether an earlier attempt of the request has made a change, which may have undone
// its target.
func (s *Undo) isRetry(ctx context.Context, p model.Principal, o publish.ChangeOptions) bool {
	return !o.DryRun && s.firstAttempt(ctx, p, o.IdempotencyKey) != nil
}

// lastChange returns the caller's newest change that was accepted and is not known to alter nothing, or
// nil. It skips renewals. A person's changes do not include those of the pipelines that use their scoped
// tokens.
func (s *Undo) lastChange(ctx context.Context, p model.Principal) (*change.Change, error) {
	f := change.Filter{User: p.UserID}
	if p.Scope != nil {
		f = change.Filter{Token: p.TokenID}
	}
	for page := (model.Page{Limit: model.MaxPage}); ; {
		changes, err := s.queue.List(ctx, f, page)
		if err != nil || len(changes) == 0 {
			return nil, err
		}
		for _, c := range changes {
			refused := c.Refused || (c.Immediate && c.State.Final() && c.Version == 0)
			changedNothing := c.State == change.Published && !c.HadEffect()
			isSkipped := refused || changedNothing || c.Renewal
			if isSkipped || !c.VisibleTo(p) {
				continue
			}
			if err := s.queue.LoadContent(ctx, []*change.Change{c}); err != nil {
				return nil, err
			}
			if !wasRedundant(c) {
				return c, nil
			}
		}
		page.After = changes[len(changes)-1].ID
	}
}

// isLater reports whether a publication is recent and came after c, which may be nil.
func (s *Undo) isLater(whole change.Publication, c *change.Change) bool {
	at := s.clock.ToDatabase(whole.At)
	switch {
	case s.clock.DatabaseNow().Sub(at) > change.Retention: // later changes may have been pruned
		return false
	case c == nil:
		return true
	case c.Generation != 0:
		return live.Newer(whole.Epoch, whole.Generation, c.Epoch, c.Generation)
	}
	return at.After(c.CreatedAt)
}

// idOf returns the ID with which a publication is undone.
func idOf(p change.Publication) string {
	if p.Rollback {
		return fmt.Sprintf("v%d-v%d", p.From, p.To)
	}
	return fmt.Sprintf("v%d", p.To)
}

var versionID = regexp.MustCompile(`(?i)^(?:v([1-9][0-9]{0,17})-)?v?([1-9][0-9]{0,17})$`)

// find returns what an ID names, with its content.
func (s *Undo) find(ctx context.Context, p model.Principal, id string) (*target, error) {
	m := versionID.FindStringSubmatch(id)
	if m == nil {
		v, err := s.changes.Await(ctx, p, id, "", 0, nil)
		if errors.Is(err, model.ErrNotFound) {
			err = fmt.Errorf("%w; changes are stored for %.0f days, and gdn zone restore ZONE --version N loads older content",
				err, change.Retention.Hours()/24)
		}
		return &target{ChangeView: v}, err
	}
	if model.RequireOperator(p) != nil {
		return nil, fmt.Errorf("%w: only an operator can undo a version; name a change from gdn history --zone ZONE", model.ErrForbidden)
	}
	from, _ := strconv.ParseUint(m[1], 10, 64) // 0 if it is absent
	to, _ := strconv.ParseUint(m[2], 10, 64)
	row, err := s.store.SnapshotByVersion(ctx, to)
	if err != nil {
		return nil, err
	}
	if from != 0 {
		return s.findRollback(ctx, p, from, row)
	}
	changes, err := s.queue.List(ctx, change.Filter{Version: to}, model.Page{Limit: model.MaxPage})
	if err != nil {
		return nil, err
	}
	changes = slices.DeleteFunc(changes, func(c *change.Change) bool { return c.State == change.Published && !c.HadEffect() })
	if len(changes) == 1 {
		return s.find(ctx, p, changes[0].ID)
	}
	c := &change.Change{ID: idOf(change.Publication{To: to}), CreatedAt: row.CreatedAt}
	c.Request = change.Request{Kind: change.KindApply, Author: change.Author{Email: row.CreatedBy, Operator: true}, Message: row.Message}
	t := &target{ChangeView: publish.ChangeView{Change: c}, wholeVersion: to, replaced: row.ParentVersion}
	return t, s.describe(ctx, t, row, len(row.Generations) > 0)
}

// findRollback returns the rollback from one version to that of row.
func (s *Undo) findRollback(ctx context.Context, p model.Principal, from uint64, row model.SnapshotRow) (*target, error) {
	wanted := change.Publication{From: from, To: row.Version, Rollback: true}
	c := &change.Change{ID: idOf(wanted), Request: change.Request{Kind: change.KindRollback, Author: change.Author{Email: "an operator", Operator: true}}}
	t := &target{ChangeView: publish.ChangeView{Change: c}, replaced: from}
	wentLive, err := s.queue.WasReplaced(ctx, from, row.Version)
	if err != nil {
		return nil, err
	}
	own, err := s.queue.LastPublication(ctx, model.Actor(p))
	if err != nil && !errors.Is(err, model.ErrNotFound) {
		return nil, err
	}
	isOwn := idOf(own) == c.ID
	if isOwn {
		c.Author.Email, c.CreatedAt = model.Actor(p), own.At
	}
	if err := s.describe(ctx, t, row, wentLive); err != nil {
		return nil, err
	}
	if !wentLive && !isOwn && t.open == nil {
		return nil, fmt.Errorf("a rollback from version %d to version %d: %w", from, row.Version, model.ErrNotFound)
	}
	return t, nil
}

// describe sets the state and the content of the publication that replaced t.replaced by the version of
// row.
func (s *Undo) describe(ctx context.Context, t *target, row model.SnapshotRow, wentLive bool) error {
	t.Version, t.UpdatedAt = row.Version, t.CreatedAt
	open, _, err := s.rollouts.InProgress(ctx)
	if err != nil {
		return err
	}
	current, err := s.openLive(ctx)
	if err != nil {
		return err
	}
	switch {
	case open != nil && open.Version == row.Version && current.Row.Version == t.replaced:
		t.State, t.Rollout, t.open = change.OnTrial, open.ID, open
	case wentLive:
		t.State = change.Published
	default:
		t.State = change.Failed
	}
	if err := s.addDifference(ctx, t.Change, t.replaced, row.Version); err != nil {
		return err
	}
	if t.State != change.Published {
		return nil
	}
	t.Undone, err = s.isUndone(ctx, t.Change, current.Snap)
	return err
}

// addDifference gives c the zones and the content that turn one version into another.
func (s *Undo) addDifference(ctx context.Context, c *change.Change, from, to uint64) error {
	before, err := s.open(ctx, from)
	if err != nil {
		return err
	}
	after, err := s.open(ctx, to)
	if err != nil {
		return err
	}
	ids := slices.Sorted(maps.Keys(build.ChangedIDs(before, after)))
	owners, err := s.store.ZoneOwners(ctx, ids)
	if err != nil {
		return err
	}
	c.Content = new(change.Content)
	for _, id := range ids {
		old, next := model.ZoneIn(before, id), after.Zone(id)
		content, err := change.ContentBetween(old, next)
		if err != nil {
			return err
		}
		c.AddZone(change.ZoneRef{ID: id, Name: cmp.Or(next, old).Name, Workspace: owners[id]}, content)
	}
	return nil
}

// isUndone reports whether live lacks all edits of c, and either has the earlier values or follows an
// undo of c.
func (s *Undo) isUndone(ctx context.Context, c *change.Change, live *snapshot.Snapshot) (bool, error) {
	state, err := change.StateOf(c, live)
	if err != nil || len(c.Zones) == 0 || state == zonediff.Live {
		return false, err
	}
	if state == zonediff.Reversed {
		return true, nil
	}
	reverted, err := s.changes.Reverted(ctx, []zone.ID{c.Zones[0].ID})
	return reverted[c.ID], err
}

// open returns the content of a version, or nil for version 0.
func (s *Undo) open(ctx context.Context, version uint64) (*snapshot.Snapshot, error) {
	if version == 0 {
		return nil, nil
	}
	v, err := s.versions.OpenVersion(ctx, version)
	return v.Snap, err
}

func (s *Undo) openLive(ctx context.Context) (live.Version, error) {
	_, row, err := s.state.ReadLive(ctx)
	if err != nil {
		return live.Version{}, err
	}
	return s.versions.OpenLive(ctx, row)
}
