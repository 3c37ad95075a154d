package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// The table edge.sync_base holds the change.SyncBase of each zone. An absent object has an empty body.

const oneObject = ` WHERE zone_id = $1 AND kind = $2 AND name = $3`

// SyncBase implements edit.Store.
func (db *DB) SyncBase(ctx context.Context, id zone.ID) ([]model.ObjectRow, error) {
	var base []model.ObjectRow
	err := db.single().each(ctx, func(rows *sql.Rows) error {
		var o model.ObjectRow
		err := rows.Scan(&o.Kind, &o.Name, &o.Body)
		base = append(base, o)
		return err
	}, `SELECT kind, name, body FROM edge.sync_base WHERE zone_id = $1`, string(id))
	if err != nil {
		return nil, fmt.Errorf("read the sync base of zone %s: %w", id, err)
	}
	return base, nil
}

// beforeDirectEdit updates the base for a direct edit. next is the object after the edit, without a body if
// it is deleted. The zone must be locked.
func (q querier) beforeDirectEdit(ctx context.Context, id zone.ID, next model.ObjectRow) error {
	item := change.Item{Kind: string(next.Kind), Name: next.Name}
	if !change.HasSyncBase(item.Kind) {
		return nil
	}
	key := []any{string(id), item.Kind, item.Name}
	var saved, entry sql.NullString
	err := q.row(ctx, `SELECT (SELECT body FROM edge.object`+oneObject+`), (SELECT body FROM edge.sync_base`+oneObject+`)`, key...).Scan(&saved, &entry)
	if err != nil {
		return err
	}
	base := change.SyncBase{}
	if entry.Valid {
		base[item] = change.Value{Body: entry.String}
	}
	base.NoteDirectEdit(change.Edit{Item: item, Before: change.Value{Body: saved.String}, After: change.Value{Body: string(next.Body)}})
	last, stored := base[item]
	switch {
	case stored == entry.Valid && last.Body == entry.String:
	case stored:
		_, err = q.exec(ctx, `INSERT INTO edge.sync_base (zone_id, kind, name, body) VALUES ($1, $2, $3, $4)
			ON CONFLICT (zone_id, kind, name) DO UPDATE SET body = excluded.body`, append(key, last.Body)...)
	default:
		_, err = q.exec(ctx, `DELETE FROM edge.sync_base`+oneObject, key...)
	}
	return err
}

// afterSync gives the entries of the bases the values that a sync's files have. It deletes those that the
// saved zones agree with, and adds none.
func (q querier) afterSync(ctx context.Context, synced map[zone.ID][]model.ObjectRow) error {
	// The update locks the zones that the sync has not edited, so that no direct edit is missed.
	stored := map[zone.ID]bool{}
	err := q.eachIn(ctx, func(rows *sql.Rows) error {
		var id zone.ID
		err := rows.Scan(&id)
		stored[id] = true
		return err
	}, `UPDATE edge.zone SET revision = revision WHERE id IN (SELECT zone_id FROM edge.sync_base WHERE zone_id IN (?)) RETURNING id`,
		textArgs(slices.Sorted(maps.Keys(synced))))
	if err != nil {
		return err
	}
	for id := range stored {
		for item, inFile := range change.SyncBaseOf(synced[id]) {
			if err := q.setSyncBase(ctx, id, item, inFile); err != nil {
				return fmt.Errorf("update the sync base of zone %s: %w", id, err)
			}
		}
	}
	return nil
}

func (q querier) setSyncBase(ctx context.Context, id zone.ID, item change.Item, inFile change.Value) error {
	key := []any{string(id), item.Kind, item.Name}
	updated, err := q.exec(ctx, `UPDATE edge.sync_base SET body = $4`+oneObject, append(key, inFile.Body)...)
	if err != nil || updated == 0 {
		return err
	}
	var saved change.Value
	err = q.row(ctx, `SELECT body FROM edge.object`+oneObject, key...).Scan(&saved.Body)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return err
	}
	if !item.ServesAs(item.BasePart(saved), inFile) { // the sync has kept a part, or the object has a draft
		return nil
	}
	_, err = q.exec(ctx, `DELETE FROM edge.sync_base`+oneObject, key...)
	return err
}
