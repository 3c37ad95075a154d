package timeline

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file turns the rows of each source into entries.

func (r *reader) readChanges(ctx context.Context, after string) (l model.Listing[row], _ error) {
	if _, err := zone.ParseID(after); err != nil && after != "" {
		return l, badCursor(after)
	}
	query := publish.ChangeQuery{Zone: r.query.Zone, Open: r.query.Open}
	views, err := r.changes.List(ctx, r.p, query, model.Page{After: after, Limit: batchRows})
	for _, v := range views.Items {
		l.Items = append(l.Items, row{key: v.ID, position: Position{v.Epoch, v.Generation}, at: v.CreatedAt, entry: changeEntry(v)})
	}
	l.Next = views.Next
	if err == nil && r.joinsRuns() {
		return r.joinRuns(ctx, l)
	}
	return l, err
}

func changeEntry(v publish.ChangeView) *Entry {
	e := &Entry{
		ID: v.ID, Source: FromChange, Change: &v, Action: snapshot.ActionChange, Author: v.Author.Label(), Message: v.Message,
		At: v.CreatedAt, State: v.State, Undone: v.Undone, Rollout: v.Rollout, Editors: v.Editors,
	}
	if madeVersion(v.Change) {
		e.Version = v.Version
	}
	return e
}

// madeVersion reports whether c.Version contains c. A change without effect names the version that
// was live.
func madeVersion(c *change.Change) bool {
	return c.Version != 0 && (c.Reason == nil || c.Reason.Code != change.CodeNoChanges)
}

// readVersions omits the versions that the caller sees as a change.
func (r *reader) readVersions(ctx context.Context, after string) (l model.Listing[row], _ error) {
	page := model.Page{After: after, Limit: batchRows}
	list := r.store.ZoneVersions
	if r.joinsRuns() {
		list = r.runs.VersionsWithoutFolds
	}
	versions, err := list(ctx, r.ids, page)
	if err != nil || len(versions) == 0 {
		return l, err
	}
	numbers := make([]uint64, len(versions))
	for i, v := range versions {
		numbers[i] = v.Version
	}
	stored, err := r.store.StoredVersions(ctx, numbers)
	if err != nil {
		return l, err
	}
	changes, err := r.store.ChangesIn(ctx, r.ids, numbers)
	if err != nil {
		return l, err
	}
	listed := map[uint64]bool{}
	for _, c := range changes {
		if madeVersion(c) && c.VisibleTo(r.p) && slices.ContainsFunc(r.ids, c.Touches) {
			listed[c.Version] = true
		}
	}
	rows := make([]row, len(versions))
	for i, v := range versions {
		rows[i] = row{key: strconv.FormatUint(v.Version, 10), position: stored[v.Version].Position, at: v.CreatedAt}
		if !listed[v.Version] {
			rows[i].entry = versionEntry(v, stored[v.Version])
		}
	}
	return model.NewListing(rows, page, func(r row) string { return r.key }), nil
}

// versionEntry treats a rollout that has not gone live as ended. See noteOpenRollout.
func versionEntry(v model.ZoneVersion, stored StoredVersion) *Entry {
	e := &Entry{
		ID: fmt.Sprint("v", v.Version), Source: FromVersion, Action: v.Action, Author: v.CreatedBy, Message: v.Message,
		At: v.CreatedAt, Rollout: stored.Rollout, Version: v.Version,
	}
	switch {
	case v.Activated:
		e.State = change.Published
	case stored.Tried:
		e.State = change.Reverted
	default:
		e.State = change.Failed
	}
	return e
}

// readRollbacks omits the rollbacks that left the zone alone.
func (r *reader) readRollbacks(ctx context.Context, after string) (l model.Listing[row], _ error) {
	q := RollbackQuery{Limit: batchRows}
	if after != "" {
		epoch, generation, _ := strings.Cut(after, "-")
		q.Before = Position{parseNumber(epoch), parseNumber(generation)}
		if q.Before.Epoch == 0 || q.Before.Generation == 0 {
			return l, badCursor(after)
		}
	}
	rollbacks, err := r.store.Rollbacks(ctx, r.ids, q)
	if err != nil {
		return l, err
	}
	rows := make([]row, len(rollbacks))
	for i, back := range rollbacks {
		rows[i] = row{key: fmt.Sprint(back.Epoch, "-", back.Generation), position: back.Position, at: back.At, entry: rollbackEntry(back)}
	}
	return model.NewListing(rows, model.Page{Limit: batchRows}, func(r row) string { return r.key }), nil
}

// rollbackEntry returns nil unless the rollback altered the zone.
func rollbackEntry(back Rollback) *Entry {
	if !back.Alters {
		return nil
	}
	return &Entry{
		ID: fmt.Sprintf("v%d-v%d", back.From, back.To), Source: FromRollback, Action: snapshot.ActionChange,
		Author: back.By, Message: back.Message, At: back.At, State: change.Published, Rollout: back.Rollout,
		Version: back.To, Previous: back.From, Restores: back.To,
	}
}

// parseNumber returns 0 unless text is a number that the database can hold.
func parseNumber(text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return 0
	}
	return n
}

// find returns the entry with an ID, or nil. Of rollbacks that share an ID, it returns the newest.
func (r *reader) find(ctx context.Context, id string) (*Entry, error) {
	numbers, isVersion := strings.CutPrefix(id, "v")
	if !isVersion {
		return r.findChange(ctx, id)
	}
	if r.ids == nil {
		return nil, model.Malformed("", "zone", "zone_required", "select the zone in which to show %.80q", id)
	}
	if from, to, isRollback := strings.Cut(numbers, "-v"); isRollback {
		return r.findRollback(ctx, parseNumber(from), parseNumber(to))
	}
	return r.findVersion(ctx, parseNumber(numbers))
}

func (r *reader) findChange(ctx context.Context, id string) (*Entry, error) {
	v, err := r.changes.Await(ctx, r.p, id, "", 0, nil)
	if err != nil {
		return nil, err
	}
	if r.ids != nil && !slices.ContainsFunc(r.ids, v.Touches) {
		return nil, nil
	}
	return changeEntry(v), nil
}

func (r *reader) findVersion(ctx context.Context, version uint64) (*Entry, error) {
	found, err := r.store.ZoneVersionsAmong(ctx, r.ids, []uint64{version})
	if err != nil || len(found) == 0 {
		return nil, err
	}
	stored, err := r.store.StoredVersions(ctx, []uint64{version})
	return versionEntry(found[0], stored[version]), err
}

func (r *reader) findRollback(ctx context.Context, from, to uint64) (*Entry, error) {
	if from == 0 || to == 0 {
		return nil, nil
	}
	found, err := r.store.Rollbacks(ctx, r.ids, RollbackQuery{From: from, To: to, Limit: 1})
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return rollbackEntry(found[0]), nil
}
