package store

import (
	"context"
	"database/sql"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/authority"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

func (s zoneDNS) Accept(ctx context.Context, name zone.Name, in authority.Intake, f func(*zonedns.Row, time.Time) (bool, error)) (r zonedns.Row, err error) {
	err = s.db.write(ctx, func(q querier) error {
		// The row's lock makes concurrent updates of the zone see each other.
		r, err = q.updateZoneDNS(ctx, name, func(r *zonedns.Row, now time.Time) (bool, error) {
			if err := q.appendUpdates(ctx, in); err != nil {
				return false, err
			}
			if err := q.restoreWriters(ctx, in); err != nil {
				return false, err
			}
			if err := q.addReceipts(ctx, in, now); err != nil {
				return false, err
			}
			return f(r, now)
		})
		return err
	}, in.Audit...)
	return r, during("accept updates of "+name.String(), err)
}

func (s zoneDNS) Merge(ctx context.Context, name zone.Name, in authority.Intake, replaced []*change.Change,
	f func(*zonedns.Row, time.Time) (bool, error),
) (r zonedns.Row, err error) {
	err = s.db.write(ctx, func(q querier) error {
		r, err = q.updateZoneDNS(ctx, name, func(r *zonedns.Row, now time.Time) (bool, error) {
			if err := q.replaceUpdates(ctx, in, replaced); err != nil {
				return false, err
			}
			return f(r, now)
		})
		return err
	})
	return r, during("merge updates of "+name.String(), err)
}

func (s zoneDNS) IDsSince(ctx context.Context, id zone.ID, version uint64) (ids []string, err error) {
	err = s.db.single().each(ctx, func(rows *sql.Rows) error {
		var id string
		err := rows.Scan(&id)
		ids = append(ids, id)
		return err
	}, `SELECT id FROM edge.change`+whereSince, string(id), int64(version))
	return ids, during("list the unfinished changes of a zone", err)
}

func (q querier) replaceUpdates(ctx context.Context, in authority.Intake, replaced []*change.Change) error {
	if err := q.checkNewest(ctx, in); err != nil {
		return err
	}
	for _, c := range replaced {
		// It is not counted as finished, because another change continues it.
		n, err := q.writeProgress(ctx, c, `state = 'queued'`)
		if err != nil {
			return err
		}
		if n == 0 {
			return model.ErrConflict
		}
	}
	for _, c := range in.Changes {
		if err := q.insertChange(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// checkNewest returns ErrConflict if the zone has had a change that the updates have not seen.
func (q querier) checkNewest(ctx context.Context, in authority.Intake) error {
	newest, err := q.newestChange(ctx, in.Zone)
	if err == nil && newest.ID != in.After {
		return model.ErrConflict
	}
	return err
}

func (q querier) appendUpdates(ctx context.Context, in authority.Intake) error {
	if err := q.checkNewest(ctx, in); err != nil {
		return err
	}
	for i, c := range in.Changes {
		add := q.insertChange
		if i == len(in.Changes)-1 { // if the last change is within the workspace's limits, so are the others
			add = q.addChange
		}
		if err := add(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

func (q querier) addReceipts(ctx context.Context, in authority.Intake, now time.Time) error {
	for _, r := range in.Receipts {
		onConflict := `NOTHING`
		if r.Replaces {
			onConflict = `UPDATE SET rcode = excluded.rcode, change_id = excluded.change_id`
		}
		n, err := q.exec(ctx, `INSERT INTO edge.update_receipt (zone_id, mac, rcode, change_id, expires) VALUES ($1, $2, $3, $4, $5)
			ON CONFLICT (zone_id, mac) DO `+onConflict, string(in.Zone), r.MAC, r.Rcode, r.Change, timeArg(r.Expires))
		if err != nil {
			return err
		}
		if n == 0 {
			return model.ErrConflict
		}
	}
	_, err := q.exec(ctx, `DELETE FROM edge.update_receipt WHERE expires < $1`, timeArg(now))
	return err
}

func (s zoneDNS) Receipts(ctx context.Context, id zone.ID, macs []string) (map[string]authority.Receipt, error) {
	found := map[string]authority.Receipt{}
	err := s.db.single().each(ctx, func(rows *sql.Rows) error {
		var r authority.Receipt
		err := rows.Scan(&r.MAC, &r.Rcode, &r.Change)
		found[r.MAC] = r
		return err
	}, `SELECT mac, rcode, change_id FROM edge.update_receipt WHERE zone_id = $1 AND mac IN (`+places(len(macs), 2)+`)`,
		append([]any{string(id)}, textArgs(macs)...)...)
	return found, during("read the receipts of updates", err)
}

func (s zoneDNS) Outcomes(ctx context.Context, id zone.ID, changes []string) (map[string]*change.Change, error) {
	const what = "read the outcomes of updates"
	q, open := s.db.single(), map[string]bool{}
	// The expression avoids the index of all the zone's changes.
	err := q.each(ctx, func(rows *sql.Rows) error {
		var id string
		err := rows.Scan(&id)
		open[id] = true
		return err
	}, `SELECT id FROM edge.change WHERE `+isOpen+` AND zone_id || '' = $1`, string(id))
	if err != nil {
		return nil, during(what, err)
	}
	ended := slices.DeleteFunc(slices.Clone(changes), func(id string) bool { return open[id] })
	outcomes := map[string]*change.Change{}
	for _, id := range ended {
		outcomes[id] = nil
	}
	err = q.eachIn(ctx, func(rows *sql.Rows) error {
		c, err := scanChange(rows.Scan)
		outcomes[c.ID] = c
		return err
	}, `SELECT `+changeColumns+` FROM edge.change WHERE id IN (?)`, textArgs(ended))
	return outcomes, during(what, err)
}
