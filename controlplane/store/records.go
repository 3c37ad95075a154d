package store

import (
	"context"
	"database/sql"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
	"github.com/guardyn-edge/guardyn/zone"
)

const recordColumns = `id, name, type, content, coalesce(ttl, 0), proxied, zero_ttl`

func scanRecord(scan func(...any) error) (model.RecordRow, error) {
	var (
		r    model.RecordRow
		name string
	)
	if err := scan(&r.ID, &name, &r.Type, &r.Content, &r.TTL, &r.Proxied, &r.ZeroTTL); err != nil {
		return r, err
	}
	var err error
	if r.Name, err = zone.ParseOwner(name); err != nil {
		return r, fmt.Errorf("stored record %s: %w", r.ID, err)
	}
	return r, nil
}

// contentKey returns the first 128 bits of the content's BLAKE3 hash in hex, for use in a unique
// index. The content itself can be 64 KiB, which is too large for a Postgres index.
func contentKey(content string) string {
	sum := blake3.Sum256([]byte(content))
	return hex.EncodeToString(sum[:16])
}

// recordKey is the sort key of a record. Content that is too long for a cursor is cut short, and
// Hash then identifies the whole of it.
type recordKey struct {
	Name    string `json:"n"`
	Type    int64  `json:"t"`
	Content string `json:"c"`
	Hash    string `json:"h,omitempty"`
}

const maxKeyContent = 256

func recordKeyOf(r model.RecordRow) recordKey {
	k := recordKey{Name: r.Name.String(), Type: int64(r.Type), Content: r.Content}
	if len(r.Content) > maxKeyContent {
		k.Content, k.Hash = strings.ToValidUTF8(r.Content[:maxKeyContent], ""), contentKey(r.Content)
	}
	return k
}

// pageStart returns the whole sort key after which a page starts. It is zero for the first page.
func (q querier) pageStart(ctx context.Context, id zone.ID, p model.Page, updated updatedSets) (recordKey, error) {
	if k, found := updated.resolve(p); found {
		return k, nil
	}
	k, ok := sortKeyOf[recordKey](p)
	var err error
	switch {
	case p.After == "":
	case !ok:
		return k, unknownPageKey(p)
	case k.Hash != "":
		// If the record is gone, the page repeats those that share its prefix, and skips none.
		err = q.row(ctx, `SELECT coalesce((SELECT content FROM edge.record
			WHERE zone_id = $1 AND name = $2 AND type = CAST($3 AS bigint) AND content_key = $4), $5)`,
			string(id), k.Name, k.Type, k.Hash, k.Content).Scan(&k.Content)
	}
	return k, during("page after "+p.After, missing(err))
}

// RecordPage implements edit.Index.
func (x index) RecordPage(ctx context.Context, ws string, id zone.ID, f model.RecordFilter, p model.Page) (none model.Listing[model.RecordRow], err error) {
	if err := checkPage(p); err != nil {
		return none, fmt.Errorf("list records: %w", err)
	}
	var records []model.RecordRow
	err = x.read(ctx, func(q querier) (err error) {
		if _, err := q.zoneRevision(ctx, ws, id); err != nil {
			return err
		}
		updated, err := q.updatedSets(ctx, id)
		if err != nil {
			return err
		}
		start, err := q.pageStart(ctx, id, p, updated)
		if err != nil {
			return err
		}
		w := inZone(id)
		if p.After != "" {
			w.and(`(name, type, content) > (?, CAST(? AS bigint), ?)`, start.Name, start.Type, start.Content)
		}
		if !f.Name.IsZero() {
			w.and(`name = ?`, f.Name.String())
		}
		if f.Search != "" {
			pattern := "%" + strings.NewReplacer("!", "!!", "%", "!%", "_", "!_").Replace(f.Search) + "%"
			w.and(`(name LIKE lower(?) ESCAPE '!' OR lower(content) LIKE lower(?) ESCAPE '!')`, pattern, pattern)
		}
		if f.Type != 0 {
			w.and(`type = ?`, int64(f.Type))
		}
		// The page must be full even if updates have deleted some of its rows.
		records, err = q.records(ctx, w, p.Limit+updated.replaced)
		records = updated.applyTo(records, func(r model.RecordRow) bool { return start.compare(r) < 0 && matchesFilter(r, f) })
		records = records[:min(len(records), p.Limit)]
		return err
	})
	if err != nil {
		return none, fmt.Errorf("list records of zone %s: %w", id, err)
	}
	return listing(records, p, recordKeyOf)
}

// ReadRecords implements edit.Store. It uses the same order as RecordPage.
func (db *DB) ReadRecords(ctx context.Context, ws string, id zone.ID) ([]model.RecordRow, int64, error) {
	return db.readRecords(ctx, ws, id, inZone(id))
}

// FindRecords implements edit.Index.
func (x index) FindRecords(ctx context.Context, ws string, id zone.ID, s edit.Selector) ([]model.RecordRow, int64, error) {
	return x.readRecords(ctx, ws, id, selected(id, s))
}

func selected(id zone.ID, s edit.Selector) where {
	w := inZone(id)
	if s.ID != "" {
		w.and(`id = ?`, s.ID)
	} else {
		w.and(`name = ? AND type = ?`, s.Name.String(), int64(s.Type))
	}
	return w
}

func inZone(id zone.ID) (w where) {
	w.and(`zone_id = ?`, string(id))
	return w
}

func (db *DB) readRecords(ctx context.Context, ws string, id zone.ID, w where) (records []model.RecordRow, revision int64, err error) {
	err = db.read(ctx, func(q querier) (err error) {
		if revision, err = q.zoneRevision(ctx, ws, id); err != nil {
			return err
		}
		records, err = q.records(ctx, w, 0)
		return err
	})
	if err != nil {
		return nil, 0, fmt.Errorf("read records of zone %s: %w", id, err)
	}
	return records, revision, nil
}

// records returns the records that match w, in order. A limit of 0 returns them all.
func (q querier) records(ctx context.Context, w where, limit int) (records []model.RecordRow, err error) {
	err = q.eachRecord(ctx, w, limit, func(r model.RecordRow) error {
		records = append(records, r)
		return nil
	})
	return records, err
}

// eachRecord is like records, but passes each to visit.
func (q querier) eachRecord(ctx context.Context, w where, limit int, visit func(model.RecordRow) error) error {
	query := `SELECT ` + recordColumns + ` FROM edge.record` + w.String() + ` ORDER BY name, type, content, id`
	if limit > 0 {
		query += ` LIMIT ` + w.arg(limit)
	}
	return q.each(ctx, func(rows *sql.Rows) error {
		r, err := scanRecord(rows.Scan)
		if err != nil {
			return err
		}
		return visit(r)
	}, query, w.args...)
}

// ChangeRecords implements edit.Store. Uniqueness applies only to the final state, so one
// change can swap the contents of two records.
func (db *DB) ChangeRecords(ctx context.Context, ws string, id zone.ID, ch model.RecordChange, ifRevision int64, a model.AuditEntry) error {
	err := db.write(ctx, func(q querier) error {
		revision, err := q.editZone(ctx, ws, id, ifRevision)
		if err == nil {
			err = failpoint.Hit(failpoint.RecordsRevised)
		}
		if err != nil {
			return err
		}
		var was []model.RecordRow
		keep := &was
		edited := model.ZoneChange{Records: ch}
		inBulk, err := q.isBulk(ctx, ws, edited)
		if err != nil {
			return err
		}
		if ch.Tell == nil && inBulk {
			keep = nil
		}
		if err := q.changeRecords(ctx, id, ch, revision, keep); err != nil {
			return err
		}
		if err := q.noteEdits(ctx, id, revision, a, itemsOf(edited, was, inBulk)...); err != nil {
			return err
		}
		a := a
		if ch.Tell != nil {
			ch.Tell(&a, was)
		}
		if err := q.appendAudit(ctx, a); err != nil {
			return err
		}
		return failpoint.Hit(failpoint.RecordsAudited)
	})
	if err != nil {
		return fmt.Errorf("change records of zone %s: %w", id, err)
	}
	return nil
}

// changeRecords applies ch to a locked zone. It appends the old values of deleted and updated records
// to was, if it is non-nil.
func (q querier) changeRecords(ctx context.Context, id zone.ID, ch model.RecordChange, revision int64, was *[]model.RecordRow) error {
	updated := make([]string, len(ch.Update))
	for i, r := range ch.Update {
		updated[i] = r.ID
	}
	// An update deletes the row and reinserts it with the same ID.
	if err := q.deleteRecords(ctx, id, slices.Concat(ch.Delete, updated), revision, was); err != nil {
		return err
	}
	if err := failpoint.Hit(failpoint.RecordsDeleted); err != nil {
		return err
	}
	if err := q.insertRecords(ctx, id, ch.Update); err != nil {
		return err
	}
	if err := q.insertRecords(ctx, id, ch.Insert); err != nil {
		return err
	}
	if err := failpoint.Hit(failpoint.RecordsInserted); err != nil {
		return err
	}
	if n := len(ch.Insert) - len(ch.Delete); n != 0 {
		if _, err := q.exec(ctx, `UPDATE edge.zone SET records = records + $2 WHERE id = $1`, string(id), n); err != nil {
			return err
		}
	}
	if ch.Settings != nil {
		settings := model.ObjectRow{Kind: model.KindSettings, Name: "zone", Body: ch.Settings}
		if err := q.upsertObject(ctx, id, settings, revision); err != nil {
			return err
		}
	}
	return nil
}

// deleteRecords deletes records and appends their old values to was, if it is non-nil. It returns
// ErrNotFound for an unknown or repeated ID.
func (q querier) deleteRecords(ctx context.Context, id zone.ID, ids []string, revision int64, was *[]model.RecordRow) error {
	for chunk := range slices.Chunk(ids, chunkRows) {
		args := make([]any, 0, len(chunk)+1)
		args = append(args, string(id))
		left := make(map[string]int, len(chunk))
		for _, record := range chunk {
			args = append(args, record)
			left[record]++
		}
		removed := make([]model.RecordRow, 0, len(chunk))
		// Without the subquery, SQLite scans the zone to delete two or more records.
		err := q.each(ctx, func(rows *sql.Rows) error {
			r, err := scanRecord(rows.Scan)
			left[r.ID]--
			removed = append(removed, r)
			return err
		}, `DELETE FROM edge.record WHERE (zone_id, id) IN (
			SELECT zone_id, id FROM edge.record WHERE zone_id = $1 AND id IN (`+places(len(chunk), 2)+`)) RETURNING `+recordColumns, args...)
		if err != nil {
			return err
		}
		for _, record := range chunk {
			if left[record] > 0 {
				return fmt.Errorf("record %s: %w", record, model.ErrNotFound)
			}
		}
		if was != nil {
			*was = append(*was, removed...)
		}
		if err := q.rememberRecords(ctx, id, removed, revision); err != nil {
			return err
		}
	}
	return nil
}

const recordTable = `edge.record (zone_id, id, name, type, content, content_key, ttl, proxied, zero_ttl)`

// recordArgs returns the values for the columns of recordTable.
func recordArgs(id zone.ID, r model.RecordRow) []any {
	var ttl any
	if r.TTL != 0 {
		ttl = int64(r.TTL)
	}
	return []any{string(id), r.ID, r.Name.String(), int64(r.Type), r.Content, contentKey(r.Content), ttl, r.Proxied, r.ZeroTTL}
}

// insertRecords inserts records. It returns ErrExists for a duplicate ID or a duplicate name, type
// and content.
func (q querier) insertRecords(ctx context.Context, id zone.ID, records []model.RecordRow) error {
	const columns = 9
	for chunk := range slices.Chunk(records, chunkRows) {
		args := make([]any, 0, len(chunk)*columns)
		for _, r := range chunk {
			args = append(args, recordArgs(id, r)...)
		}
		inserted := make(map[string]int, len(chunk))
		// ON CONFLICT DO NOTHING avoids aborting the transaction, so we can report which record
		// conflicts.
		err := q.each(ctx, func(rows *sql.Rows) error {
			var record string
			err := rows.Scan(&record)
			inserted[record]++
			return err
		}, `INSERT INTO `+recordTable+` VALUES `+
			tuples(len(chunk), columns)+` ON CONFLICT DO NOTHING RETURNING id`, args...)
		if err != nil {
			return err
		}
		for _, r := range chunk {
			if inserted[r.ID]--; inserted[r.ID] < 0 {
				return fmt.Errorf("record %s %s: %w", r.Name, r.Type, model.ErrExists)
			}
		}
	}
	return nil
}
