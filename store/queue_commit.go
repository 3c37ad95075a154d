package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/publish"
	"github.com/guardyn-edge/guardyn/internal/kinds"
	"github.com/guardyn-edge/guardyn/zone"
)

// batch stores a version together with the changes that it contains, if any.
type batch struct {
	db      *DB
	changes []*change.Change
}

func (s queue) Committer(changes []*change.Change) publish.Committer { return batch{s.db, changes} }

// move takes the changes out of the queue and into a version.
func (b batch) move(ctx context.Context, q querier, to change.Progress) error {
	for _, c := range b.changes {
		n, err := q.exec(bulk(ctx), `
			UPDATE edge.change SET state = $1, updated_at = $2, version = $3, epoch = $4, generation = $5, rollout = $6, retry = $7, content = $8
			WHERE id = $9 AND state = 'queued'`,
			string(to.State), timeArg(to.UpdatedAt), int64(to.Version), int64(to.Epoch), int64(to.Generation), string(to.Rollout),
			jsonColumn{&change.Retry{NodeFailures: c.NodeFailures}}, jsonColumn{c.Content}, c.ID)
		if err != nil {
			return err
		}
		if n == 0 {
			return fmt.Errorf("%w: change %s has left the queue", control.ErrConflict, c.ID)
		}
	}
	if err := b.creditAuthors(ctx, q, to.Version); err != nil {
		return err
	}
	var turns [][]any
	for _, workspace := range workspacesOf(b.changes) {
		turns = append(turns, []any{workspace, int64(to.Version)})
	}
	if len(turns) == 0 {
		return nil
	}
	_, err := q.exec(ctx, `INSERT INTO edge.queue_standing (workspace, turn) VALUES `+tuples(len(turns), 2)+`
		ON CONFLICT (workspace) DO UPDATE SET turn = excluded.turn`, slices.Concat(turns...)...)
	return err
}

func workspacesOf(changes []*change.Change) []string {
	set := map[string]bool{}
	for _, c := range changes {
		set[c.Workspace] = true
	}
	return slices.Sorted(maps.Keys(set))
}

// creditAuthors gives each zone of a shared version the author and message of its own last change.
func (b batch) creditAuthors(ctx context.Context, q querier, version uint64) error {
	if len(b.changes) < 2 {
		return nil
	}
	last := map[zone.ID]*change.Change{}
	for _, c := range b.changes {
		for _, z := range c.Zones {
			last[z.ID] = c
		}
	}
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(last)), chunkRows) {
		var args []any
		for _, id := range ids {
			args = append(args, string(id), last[id].Author.String(), last[id].Message)
		}
		_, err := q.exec(ctx, fmt.Sprintf(`
			WITH credit (id, author, message) AS (VALUES %s)
			UPDATE edge.zone_version SET author = credit.author, message = credit.message
			FROM credit WHERE zone_id = credit.id AND version = %d`, tuples(len(ids), 3), version), args...)
		if err != nil {
			return err
		}
	}
	return nil
}

// confirmChanges publishes the changes of a rollout whose version has gone live.
func (q querier) confirmChanges(ctx context.Context, id barrier.RolloutID, version uint64, at time.Time) error {
	changes, err := q.changes(ctx, ` WHERE `+isOpen+` AND state = 'on_trial' AND rollout = $1 ORDER BY position`, string(id))
	if err != nil || len(changes) == 0 {
		return err
	}
	if err := q.loadContent(ctx, changes); err != nil {
		return err
	}
	_, err = q.exec(ctx, `UPDATE edge.change SET state = 'published', updated_at = $1 WHERE `+isOpen+` AND state = 'on_trial' AND rollout = $2`,
		timeArg(at), string(id))
	if err != nil {
		return err
	}
	return q.takeEffect(ctx, changes, version)
}

// takeEffect does what remains when changes go live in a version.
func (q querier) takeEffect(ctx context.Context, changes []*change.Change, version uint64) error {
	for _, c := range changes {
		for i, content := range c.Content.Zones {
			if err := q.save(ctx, c.Zones[i], content); err != nil {
				return fmt.Errorf("save change %s: %w", c.ID, err)
			}
			if content.From != 0 {
				if err := q.undoZoneChanges(ctx, c.Zones[i].ID, content, version); err != nil {
					return err
				}
			}
		}
		if c.Reverts != "" {
			if _, err := q.exec(ctx, `UPDATE edge.change SET undone = TRUE WHERE id = $1`, c.Reverts); err != nil {
				return err
			}
		}
	}
	return q.eachIn(ctx, nil, `UPDATE edge.queue_standing SET failures = 0 WHERE failures > 0 AND workspace IN (?)`, textArgs(workspacesOf(changes)))
}

// undoChangesAfter marks the changes that the return to an earlier version undoes.
func (q querier) undoChangesAfter(ctx context.Context, version uint64) error {
	_, err := q.exec(bulk(ctx), `UPDATE edge.change SET undone = TRUE WHERE version > $1 AND state = 'published' AND NOT undone`, int64(version))
	return err
}

// undoZoneChanges marks the changes that a rollback of one zone, published as version, undoes.
func (q querier) undoZoneChanges(ctx context.Context, id zone.ID, rollback change.ZoneContent, version uint64) error {
	last := version - 1
	if rollback.Undoes != 0 {
		last = rollback.Undoes
	}
	changes, err := q.changes(ctx, ` WHERE zone_id IN ($1, '') AND version > $2 AND version <= $3 AND state = 'published' AND NOT undone`,
		string(id), int64(rollback.From), int64(last))
	if err != nil {
		return err
	}
	changes = slices.DeleteFunc(changes, func(c *change.Change) bool { return !c.Touches(id) })
	return q.eachIn(ctx, nil, `UPDATE edge.change SET undone = TRUE WHERE id IN (?)`, changeIDs(changes))
}

// save applies a change to the saved zone. An item that someone has edited in the meantime keeps
// that draft, so that no edit can make a publication fail.
func (q querier) save(ctx context.Context, z change.ZoneRef, content change.ZoneContent) error {
	if content.Audit == nil {
		return nil
	}
	revision, err := q.editZone(ctx, z.Workspace, z.ID, control.Any)
	if errors.Is(err, control.ErrNotFound) {
		return nil // its deletion is a draft too
	}
	if err != nil {
		return err
	}
	for _, e := range content.Saves {
		save := q.saveObject
		if e.IsRecords() {
			save = q.saveRecords
		}
		if err := save(ctx, z.ID, e, revision); err != nil {
			return err
		}
	}
	return q.appendAudit(ctx, *content.Audit)
}

func (q querier) saveRecords(ctx context.Context, id zone.ID, e change.Edit, revision int64) error {
	var current change.Value
	rows := map[string]control.RecordRow{} // by content
	err := q.each(ctx, func(r *sql.Rows) error {
		row, err := scanRecord(r.Scan)
		rows[row.Content], current.Records = row, append(current.Records, row.Record)
		return err
	}, `SELECT `+recordColumns+` FROM edge.record WHERE zone_id = $1 AND name = $2 AND type = $3`, string(id), e.Name, int64(e.Type))
	if err != nil {
		return err
	}
	slices.SortFunc(current.Records, zone.Record.Compare)
	e, ok := e.Merge(current)
	if !ok {
		return nil
	}
	var ch control.RecordChange
	for _, r := range e.After.Records {
		switch row, exists := rows[r.Content]; {
		case !exists:
			ch.Insert = append(ch.Insert, control.RecordRow{ID: model.NewID(), Record: r})
		case row.Record != r:
			ch.Update = append(ch.Update, control.RecordRow{ID: row.ID, Record: r})
		}
		delete(rows, r.Content)
	}
	for _, row := range rows {
		ch.Delete = append(ch.Delete, row.ID)
	}
	return q.changeRecords(ctx, id, ch, revision, nil)
}

func (q querier) saveObject(ctx context.Context, id zone.ID, e change.Edit, revision int64) error {
	k, err := kinds.Lookup(e.Kind)
	if err != nil {
		return err
	}
	const row = ` FROM edge.object WHERE zone_id = $1 AND kind = $2 AND name = $3`
	var body []byte
	if err := q.row(ctx, `SELECT body`+row, string(id), e.Kind, e.Name).Scan(&body); err != nil && !errors.Is(err, sql.ErrNoRows) {
		return err
	}
	if body != nil {
		if body, err = k.JSON.Reencode(body); err != nil {
			return err
		}
	}
	switch _, ok := e.Rebase(change.ObjectValue(k, body)); {
	case !ok:
		return nil
	case e.After.Exists():
		return q.upsertObject(ctx, id, objectRow(e.Item, e.After), revision)
	}
	_, err = q.exec(ctx, `DELETE`+row, string(id), e.Kind, e.Name)
	return err
}

func objectRow(i change.Item, v change.Value) control.ObjectRow {
	return control.ObjectRow{Kind: control.ObjectKind(i.Kind), Name: i.Name, Body: v.JSON()}
}
