package store

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// A logged update reaches the saved rows when it is folded. Until then, readers get the rows that the
// fold will write, with the same IDs.

// updatedSets holds the record sets of a zone that logged updates write.
type updatedSets struct {
	sets map[change.Item]updatedSet
	// replaced counts the saved rows of these sets.
	replaced int
}

type updatedSet struct {
	rows []model.RecordRow
	key  string // of the last update
	// unedited means that the saved rows are those that the first update has found.
	unedited bool
}

// updatedRecordID returns the ID of a record that an update adds.
func updatedRecordID(update string, r zone.Record) string {
	return uuid.NewSHA1(uuid.Nil, fmt.Appendln(nil, update, r.Name, r.Type, r.Content)).String()
}

// recordRef identifies a record by its value.
type recordRef struct {
	set     setKey
	content string
}

// addedByUpdates returns the IDs of the records that the logged updates among some changes save.
func addedByUpdates(changes []*change.Change) map[recordRef]string {
	ids := map[recordRef]string{}
	for _, c := range changes {
		if !c.Logged {
			continue
		}
		for _, e := range c.Content.Zones[0].Saves {
			for _, r := range e.After.Records {
				if !slices.ContainsFunc(e.Before.Records, func(old zone.Record) bool { return old.Content == r.Content }) {
					ids[recordRef{setKey{c.Zones[0].ID, e.Item}, r.Content}] = updatedRecordID(c.ID, r)
				}
			}
		}
	}
	return ids
}

func (q querier) updatedSets(ctx context.Context, id zone.ID) (u updatedSets, err error) {
	// The expression avoids the index of all the zone's changes.
	updates, err := q.changes(ctx, ` WHERE `+isOpen+` AND zone_id || '' = $1 AND `+isLogged+` ORDER BY position`, string(id))
	if err != nil || len(updates) == 0 {
		return u, err
	}
	if err := q.loadContent(ctx, updates); err != nil {
		return u, err
	}
	named := map[setKey]bool{}
	for _, c := range updates {
		for _, op := range c.Content.Zones[0].Ops {
			named[setKey{id, op.Item}] = true
		}
	}
	saved, err := q.readRecordSets(ctx, inTableOrder(named))
	if err != nil {
		return u, err
	}
	u.sets = map[change.Item]updatedSet{}
	for key, rows := range saved {
		u.sets[key.item] = updatedSet{rows: slices.Collect(maps.Values(rows))}
		u.replaced += len(rows)
	}
	for _, c := range updates {
		for _, op := range c.Content.Zones[0].Ops {
			u.sets[op.Item] = u.sets[op.Item].after(c, op, saved[setKey{id, op.Item}])
		}
	}
	return u, q.withoutDrafts(ctx, id, u.sets)
}

// withoutDrafts removes the sets that someone has edited while no fold was possible. A fold keeps those drafts.
func (q querier) withoutDrafts(ctx context.Context, id zone.ID, sets map[change.Item]updatedSet) error {
	drafts := map[string]bool{}
	err := q.each(ctx, func(rows *sql.Rows) error {
		var item string
		err := rows.Scan(&item)
		drafts[item] = true
		return err
	}, `SELECT item FROM edge.draft_edit WHERE zone_id = $1 AND NOT published`, string(id))
	// An edit stays listed until the next apply, even if it was discarded.
	maps.DeleteFunc(sets, func(set change.Item, s updatedSet) bool { return drafts[change.KeyOf(set)] && !s.unedited })
	return err
}

// after returns s after one operation of an update. saved holds the saved rows of s by their content.
func (s updatedSet) after(update *change.Change, op change.Op, saved map[string]model.RecordRow) updatedSet {
	z := &zone.Zone{Name: update.Zones[0].Name}
	ids := map[string]string{}
	for _, row := range s.rows {
		z.Records = append(z.Records, row.Record)
		ids[row.Content] = row.ID
	}
	if isFirst := s.key == ""; isFirst {
		s.unedited = change.HasValue(update.Content.Zones[0].Found, op.Item, z.Records)
	}
	zonedns.ApplyInPlace(z, dnsupdate.EditsOf([]change.Op{op}))
	next := updatedSet{key: update.Author.Key.Name.String(), unedited: s.unedited}
	for _, r := range z.Records {
		id := cmp.Or(saved[r.Content].ID, ids[r.Content], updatedRecordID(update.ID, r))
		next.rows = append(next.rows, model.RecordRow{ID: id, Record: r})
	}
	return next
}

func (u updatedSets) replaces(saved model.RecordRow) bool {
	_, isUpdated := u.sets[change.SetOf(saved.Record)]
	return isUpdated
}

// applyTo returns saved rows with the updates. selects is the condition by which they were read.
func (u updatedSets) applyTo(rows []model.RecordRow, selects func(model.RecordRow) bool) []model.RecordRow {
	if len(u.sets) == 0 {
		return rows
	}
	rows = slices.DeleteFunc(rows, u.replaces)
	for _, s := range u.sets {
		for _, r := range s.rows {
			if selects(r) {
				rows = append(rows, r)
			}
		}
	}
	slices.SortFunc(rows, func(a, b model.RecordRow) int {
		return recordKey{Name: a.Name.String(), Type: int64(a.Type), Content: a.Content}.compare(b)
	})
	return rows
}

// compare orders k and a row as the database does.
func (k recordKey) compare(r model.RecordRow) int {
	return cmp.Or(cmp.Compare(k.Name, r.Name.String()), cmp.Compare(k.Type, int64(r.Type)), cmp.Compare(k.Content, r.Content))
}

// resolve returns a page key that the saved rows may not explain, because it names a row of u.
func (u updatedSets) resolve(p model.Page) (recordKey, bool) {
	k, _ := sortKeyOf[recordKey](p)
	found := u.applyTo(nil, func(r model.RecordRow) bool { return recordKeyOf(r) == k })
	if len(found) == 0 {
		return k, false
	}
	return recordKey{Name: found[0].Name.String(), Type: int64(found[0].Type), Content: found[0].Content}, true
}

func matchesFilter(r model.RecordRow, f model.RecordFilter) bool {
	text := strings.ToLower(f.Search)
	hasText := strings.Contains(r.Name.String(), text) || strings.Contains(strings.ToLower(r.Content), text)
	return hasText && (f.Name.IsZero() || r.Name == f.Name) && (f.Type == 0 || r.Type == f.Type)
}

func (s folds) UpdatedRecords(ctx context.Context, ws string, id zone.ID, sel edit.Selector) (rows []model.RecordRow, err error) {
	w := inZone(id)
	if sel != (edit.Selector{}) {
		w = selected(id, sel)
	}
	selects := func(r model.RecordRow) bool {
		return (sel.ID == "" || r.ID == sel.ID) && matchesFilter(r, model.RecordFilter{Name: sel.Name, Type: sel.Type})
	}
	err = s.db.read(ctx, func(q querier) error {
		if _, err := q.zoneRevision(ctx, ws, id); err != nil {
			return err
		}
		updated, err := q.updatedSets(ctx, id)
		if err != nil {
			return err
		}
		rows, err = q.records(ctx, w, 0)
		rows = updated.applyTo(rows, selects)
		return err
	})
	return rows, during("read records of zone "+string(id), err)
}

// cachedRows is how many rows of a scan may stay in the page cache. A scan never returns to a page.
const cachedRows = 1000

func (s folds) ScanUpdatedZone(ctx context.Context, ws string, id zone.ID, visit func(model.RecordRow) error) (c model.ZoneContent, err error) {
	err = s.db.read(ctx, func(q querier) (err error) {
		if c, err = q.contentWithoutRecords(ctx, ws, id); err != nil {
			return err
		}
		updated, err := q.updatedSets(ctx, id)
		if err != nil {
			return err
		}
		for _, r := range updated.applyTo(nil, func(model.RecordRow) bool { return true }) {
			if err := visit(r); err != nil {
				return err
			}
		}
		scanned := 0
		return q.eachRecord(bulk(ctx), inZone(id), 0, func(r model.RecordRow) error {
			if scanned%cachedRows == 0 {
				if err := q.dialect.dropCache(ctx, q); err != nil {
					return err
				}
			}
			scanned++
			if updated.replaces(r) {
				return nil
			}
			return visit(r)
		})
	})
	return c, during("read zone "+string(id), err)
}
