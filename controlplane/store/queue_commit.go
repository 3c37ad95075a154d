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
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/zone"
)

// batch stores a version together with the changes that it contains or overtakes, if any.
type batch struct {
	db        *DB
	changes   []*change.Change
	overtaken []*change.Change
}

func (s queue) Committer(changes []*change.Change) rollout.Committer {
	b := batch{db: s.db}
	for _, c := range changes {
		if c.State == change.Failed {
			b.overtaken = append(b.overtaken, c)
		} else {
			b.changes = append(b.changes, c)
		}
	}
	return b
}

// encode returns the contents for move. It runs before the transaction, which must not be idle for long.
func (b batch) encode() (contents map[*change.Change]storedContent, err error) {
	contents = map[*change.Change]storedContent{}
	for _, c := range b.changes {
		if contents[c], err = storedContentOf(c, true); err != nil {
			return nil, fmt.Errorf("encode change %s: %w", c.ID, err)
		}
	}
	return contents, nil
}

// move takes the changes out of the queue and into a version.
func (b batch) move(ctx context.Context, q querier, contents map[*change.Change]storedContent, to change.Progress) error {
	for changes := range slices.Chunk(b.changes, chunkRows) {
		var args []any
		for _, c := range changes {
			content := contents[c]
			if err := q.putParts(ctx, content, to.UpdatedAt); err != nil {
				return err
			}
			args = append(args, c.ID, jsonColumn{&change.Retry{NodeFailures: c.NodeFailures, Checks: c.Checks, Renewal: c.Renewal}},
				content.text, jsonColumn{content.parts}, fmt.Sprint(content.partBytes))
		}
		w := where{args: args}
		n, err := q.exec(bulk(ctx), `
			WITH moved (id, retry, content, parts, size) AS (VALUES `+tuples(len(changes), 5)+`)
			UPDATE edge.change SET retry = moved.retry, content = moved.content, parts = moved.parts,
				part_bytes = CAST(moved.size AS bigint), state = `+w.arg(string(to.State))+`,
				updated_at = `+w.arg(timeArg(to.UpdatedAt))+`, version = `+w.arg(int64(to.Version))+`, epoch = `+w.arg(int64(to.Epoch))+`,
				generation = `+w.arg(int64(to.Generation))+`, rollout = `+w.arg(string(to.Rollout))+`
			FROM moved WHERE change.id = moved.id AND state = 'queued' AND NOT overtaken`, w.args...)
		if err != nil {
			return err
		}
		if int(n) != len(changes) {
			return fmt.Errorf("%w: a change has left the queue", model.ErrConflict)
		}
	}
	q.noteEnded(&to, int64(len(b.changes)))
	if err := b.creditAuthors(ctx, q, to.Version); err != nil {
		return err
	}
	if err := b.markDynamic(ctx, q, to.Version); err != nil {
		return err
	}
	if err := b.endOvertaken(ctx, q); err != nil {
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

// checkDeadlines fails if it is too late for one of the changes, by the database's clock.
func (b batch) checkDeadlines(ctx context.Context, q querier) error {
	for _, c := range b.changes {
		if c.NotAfter.IsZero() {
			continue
		}
		now, err := q.now(ctx)
		if err != nil {
			return err
		}
		if change.IsTooLate(c, now) {
			return fmt.Errorf("%w: the time for change %s has ended", model.ErrConflict, c.ID)
		}
	}
	return nil
}

func workspacesOf(changes []*change.Change) []string {
	set := map[string]bool{}
	for _, c := range changes {
		if !c.Logged { // a fold neither uses the turn of a workspace, nor ends its pause
			set[c.Workspace] = true
		}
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
	var credits [][]any
	for id, c := range last {
		credits = append(credits, []any{string(id), c.Author.String(), c.Message})
	}
	return q.eachWith(ctx, nil, `credit (z, a, m)`, credits,
		fmt.Sprintf(`UPDATE edge.zone_version SET author = a, message = m FROM credit WHERE zone_id = z AND version = %d`, version))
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
	if err := q.saveChanges(ctx, changes); err != nil {
		return fmt.Errorf("save the published changes: %w", err)
	}
	if err := q.saveWriters(ctx, changes, version); err != nil {
		return fmt.Errorf("record the writers of records: %w", err)
	}
	for _, c := range changes {
		if err := q.afterSync(ctx, c.Synced()); err != nil {
			return err
		}
		if err := q.deleteSaved(ctx, c); err != nil {
			return err
		}
		if err := q.markUndoneBy(ctx, c, version); err != nil {
			return err
		}
	}
	return q.forgetFailures(ctx, changes)
}

// forgetFailures ends the penalty of the workspaces that have published the changes. A pause or its end that has
// passed the penalty does not end it, or a failing pipeline could pause a site to avoid its wait.
func (q querier) forgetFailures(ctx context.Context, changes []*change.Change) error {
	var forgiven []*change.Change
	for _, c := range changes {
		isWaiting := false
		if (c.Pauses || c.Resumes) && !c.Author.Operator {
			var err error
			if isWaiting, err = q.isPenalised(ctx, c.Workspace); err != nil {
				return err
			}
		}
		if !isWaiting {
			forgiven = append(forgiven, c)
		}
	}
	return q.eachIn(ctx, nil, `UPDATE edge.queue_standing SET failures = 0 WHERE failures > 0 AND workspace IN (?)`, textArgs(workspacesOf(forgiven)))
}

// isPenalised reports whether a workspace's changes must still wait because its rollouts have failed.
func (q querier) isPenalised(ctx context.Context, workspace string) (bool, error) {
	var s change.Standing
	row := q.row(ctx, `SELECT failures, failed_at FROM edge.queue_standing WHERE workspace = $1`, workspace)
	err := row.Scan(&s.Failures, timeColumn{&s.FailedAt})
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	now, err := q.now(ctx)
	return now.Before(s.PausedUntil()), err
}
