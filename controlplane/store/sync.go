package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// ReadZone implements edit.Store.
func (db *DB) ReadZone(ctx context.Context, ws string, id zone.ID) (model.ZoneContent, error) {
	var c model.ZoneContent
	err := db.read(ctx, func(q querier) (err error) {
		if c, err = q.contentWithoutRecords(ctx, ws, id); err != nil {
			return err
		}
		c.Records, err = q.records(bulk(ctx), inZone(id), 0)
		return err
	})
	if err != nil {
		return model.ZoneContent{}, fmt.Errorf("read zone %s: %w", id, err)
	}
	return c, nil
}

func (q querier) contentWithoutRecords(ctx context.Context, ws string, id zone.ID) (c model.ZoneContent, err error) {
	if c.Revision, err = q.zoneRevision(ctx, ws, id); err != nil {
		return c, err
	}
	err = q.each(bulk(ctx), func(rows *sql.Rows) error {
		var o model.ObjectRow
		err := rows.Scan(&o.Kind, &o.Name, &o.Body, &o.Revision)
		c.Objects = append(c.Objects, o)
		return err
	}, `SELECT kind, name, body, revision FROM edge.object WHERE zone_id = $1`, string(id))
	return c, err
}

// ChangeZones implements edit.Store.
func (db *DB) ChangeZones(ctx context.Context, ws string, changes []model.ZoneChange) error {
	var entries []model.AuditEntry
	for _, ch := range changes {
		entries = append(entries, ch.Audit...)
	}
	return db.write(ctx, func(q querier) error {
		// Lock the names before any zone, as other transactions do.
		if slices.ContainsFunc(changes, func(ch model.ZoneChange) bool { return ch.Create || ch.Delete }) {
			if err := q.lockNames(ctx); err != nil {
				return err
			}
		}
		synced := map[zone.ID][]model.ObjectRow{}
		for _, ch := range changes {
			if ch.Synced != nil {
				synced[ch.Zone.ID] = ch.Synced
			} else if err := q.changeZone(ctx, ws, ch); err != nil {
				return fmt.Errorf("change zone %s: %w", ch.Zone.Name, err)
			}
		}
		if err := q.afterSync(ctx, synced); err != nil {
			return err
		}
		if slices.ContainsFunc(changes, func(ch model.ZoneChange) bool { return ch.Create }) {
			return q.checkZoneCeiling(ctx, ws)
		}
		return nil
	}, entries...)
}

func (q querier) changeZone(ctx context.Context, ws string, ch model.ZoneChange) (err error) {
	id := ch.Zone.ID
	var revision int64
	if ch.Create {
		revision, err = q.createZone(ctx, ws, ch.Zone)
	} else {
		revision, err = q.editZone(ctx, ws, id, ch.Zone.Revision)
	}
	switch {
	case errors.Is(err, model.ErrExists), errors.Is(err, model.ErrNotFound), errors.Is(err, model.ErrConflict):
		return &model.ZoneChangedError{Zone: ch.Zone.Name.String()}
	case err != nil:
		return err
	case ch.Delete:
		if err := q.deleteZone(ctx, ws, id); err != nil {
			return err
		}
		return q.noteChange(ctx, ch, revision, nil, false)
	}
	var was []model.RecordRow
	keep := &was
	inBulk, err := q.isBulk(ctx, ws, ch)
	if err != nil {
		return err
	}
	if inBulk {
		keep = nil
	}
	if err := q.changeRecords(ctx, id, ch.Records, revision, keep); err != nil {
		return err
	}
	if !ch.Indirect {
		for _, o := range slices.Concat(ch.PutObjects, ch.DeleteObjects) {
			if err := q.beforeDirectEdit(ctx, id, o); err != nil {
				return err
			}
		}
	}
	for _, o := range ch.PutObjects {
		if err := q.claimKey(ctx, ws, o); err != nil {
			return err
		}
		if err := q.upsertObject(ctx, id, o, revision); err != nil {
			return err
		}
	}
	for _, o := range ch.DeleteObjects {
		_, err := q.exec(ctx, `DELETE FROM edge.object WHERE zone_id = $1 AND kind = $2 AND name = $3`,
			string(id), string(o.Kind), o.Name)
		if err != nil {
			return err
		}
	}
	return q.noteChange(ctx, ch, revision, was, inBulk)
}
