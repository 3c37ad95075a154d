package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/authority"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// setDigest identifies the value of a record set, whose records must be sorted.
func setDigest(records []zone.Record) string {
	var text []byte
	for _, r := range records {
		text = fmt.Appendf(text, "%q %d %t\n", r.Content, r.EffectiveTTL(), r.Proxied)
	}
	return contentKey(string(text))
}

// Writers implements edit.Index.
func (x index) Writers(ctx context.Context, id zone.ID, first, last zone.Name) (edit.Writers, error) {
	// In this order, a concurrent fold hides no writer.
	updated, err := x.single().updatedSets(ctx, id)
	if err != nil {
		return nil, during("read the logged updates", err)
	}
	w := inZone(id)
	if !first.IsZero() {
		w.and(`name BETWEEN ? AND ?`, first.String(), last.String())
	}
	writers, digests, sets := edit.Writers{}, map[change.Item]string{}, map[change.Item][]zone.Record{}
	err = x.single().each(bulk(ctx), func(rows *sql.Rows) error {
		var key, digest string
		r, err := scanRecord(func(to ...any) error { return rows.Scan(append(to, &key, &digest)...) })
		set := change.SetOf(r.Record)
		writers[set], digests[set], sets[set] = key, digest, append(sets[set], r.Record)
		return err
	}, `SELECT `+recordColumns+`, tsig_key, digest FROM edge.record_writer JOIN edge.record USING (zone_id, name, type)`+w.String(), w.args...)
	for set, records := range sets {
		if slices.SortFunc(records, zone.Record.Compare); !slices.Contains(strings.Fields(digests[set]), setDigest(records)) {
			delete(writers, set)
		}
	}
	for set, s := range updated.sets {
		writers[set] = s.key
	}
	return writers, during("read the writers of records", err)
}

// A write is the value that a change gives to a record set.
type write struct {
	by    *change.Change
	value change.Value
}

// lastWrites returns the last write of each record set that the changes edit in the saved zones too.
func lastWrites(changes []*change.Change) map[setKey]write {
	writes := map[setKey]write{}
	for _, c := range changes {
		if c.Kind != change.KindOps && c.Kind != change.KindRevert {
			continue
		}
		for i, content := range c.Content.Zones {
			// Either list lacks a set that already had the value there.
			for _, e := range slices.Concat(content.Saves, content.Edits) {
				if e.IsRecords() {
					writes[setKey{c.Zones[i].ID, e.Item}] = write{c, e.After}
				}
			}
		}
	}
	return writes
}

// saveWriters records which keys have written the sets that the changes of a version edit. A revert
// keeps the writer, and so does a return to a recent value, so that a sync does not delete what they
// restore.
func (q querier) saveWriters(ctx context.Context, changes []*change.Change, version uint64) error {
	var cleared, kept, written, deleted [][]any
	writes := lastWrites(changes)
	for _, key := range inTableOrder(writes) {
		w := writes[key]
		set := []any{string(key.zone), key.item.Name, fmt.Sprintf("%d", key.item.Type)}
		digest := setDigest(w.value.Records)
		switch tsig := w.by.Author.Key; {
		case w.by.Kind == change.KindRevert && w.value.Exists():
			kept = append(kept, append(set, digest))
		case tsig == nil:
			cleared = append(cleared, set)
		case w.value.Exists():
			written = append(written, append(set, tsig.Name.String(), digest))
		default: // the row stays for a while, so that a rollback does not bring the set back
			deleted = append(deleted, append(set, tsig.Name.String(), digest, w.by.ID))
		}
	}
	err := q.eachWith(ctx, nil, `cleared (z, n, t)`, cleared,
		`DELETE FROM edge.record_writer WHERE (zone_id, name, type) IN (SELECT z, n, CAST(t AS integer) FROM cleared)`)
	if err != nil {
		return err
	}
	// Deleting a set does not make a key its writer, so neither does the revert of that deletion.
	err = q.eachWith(ctx, nil, `kept (z, n, t, d)`, kept, `
		DELETE FROM edge.record_writer
		WHERE deleted_at IS NOT NULL AND (zone_id, name, type) IN (SELECT z, n, CAST(t AS integer) FROM kept)`)
	if err != nil {
		return err
	}
	err = q.eachWith(ctx, nil, `kept (z, n, t, d)`, kept, `
		UPDATE edge.record_writer SET digest = d, version = 0 FROM kept
		WHERE zone_id = z AND name = n AND type = CAST(t AS integer)`)
	if err != nil {
		return err
	}
	const upsert = `
		INSERT INTO edge.record_writer AS w (zone_id, name, type, tsig_key, digest, version, deleted_at)
		SELECT z, n, CAST(t AS integer), k, d, %d, %s FROM written WHERE EXISTS (SELECT 1 FROM edge.zone WHERE id = z)
		ON CONFLICT (zone_id, name, type) DO UPDATE
		SET tsig_key = excluded.tsig_key, version = excluded.version, deleted_at = excluded.deleted_at, digest = %s`
	err = q.eachWith(ctx, nil, `written (z, n, t, k, d)`, written,
		fmt.Sprintf(upsert, version, `NULL`, `substr(excluded.digest || ' ' || w.digest, 1, 1024)`))
	if err != nil {
		return err
	}
	return q.eachWith(ctx, nil, `written (z, n, t, k, d, c)`, deleted,
		fmt.Sprintf(upsert, version, `(SELECT updated_at FROM edge.change WHERE id = c)`, `excluded.digest`))
}

// restoreWriters records the keys of the restated sets that have no writer. No version has changed
// those sets, so rollbacks treat them as before.
func (q querier) restoreWriters(ctx context.Context, in authority.Intake) error {
	for _, set := range in.Restated {
		first := set.Records[0]
		_, err := q.exec(ctx, `
			INSERT INTO edge.record_writer AS w (zone_id, name, type, tsig_key, digest)
			SELECT id, $2, CAST($3 AS integer), $4, $5 FROM edge.zone WHERE id = $1
			ON CONFLICT (zone_id, name, type) DO UPDATE
			SET tsig_key = excluded.tsig_key, digest = excluded.digest, version = 0, deleted_at = NULL
			WHERE w.digest NOT LIKE '%' || excluded.digest || '%'`,
			string(in.Zone), first.Name.String(), int64(first.Type), set.Key.String(), setDigest(set.Records))
		if err != nil {
			return err
		}
	}
	return nil
}

func (s queue) DynamicSets(ctx context.Context, live *snapshot.Snapshot, ids []zone.ID, after uint64) (map[zone.ID][]change.Item, error) {
	found := map[zone.ID][]change.Item{}
	query := fmt.Sprintf(`SELECT zone_id, name, type, digest FROM edge.record_writer WHERE version > %d AND zone_id IN (?) ORDER BY name, type`, after)
	err := s.db.single().eachIn(bulk(ctx), func(rows *sql.Rows) error {
		var id zone.ID
		var set change.Item
		var digests string
		if err := rows.Scan(&id, &set.Name, &set.Type, &digests); err != nil {
			return err
		}
		newest, _, _ := strings.Cut(digests, " ")
		value, err := change.ItemsOf(live.Zone(id)).Get(set)
		if live.Zone(id) != nil && setDigest(value.Records) == newest {
			found[id] = append(found[id], set)
		}
		return err
	}, query, textArgs(ids))
	return found, during("read what dynamic updates wrote", err)
}
