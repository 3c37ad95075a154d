package store

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
	"github.com/guardyn-edge/guardyn/zone"
)

// Append implements controlplane.QueueStore.
func (db *DB) Append(ctx context.Context, a model.AuditEntry) error {
	return db.write(ctx, func(querier) error { return nil }, a)
}

const auditTable = `edge.audit (id, at, workspace, actor, origin, action, target, outcome, detail)`

// auditArgs returns the values for the columns of auditTable.
func auditArgs(a model.AuditEntry) []any {
	return []any{a.ID, timeArg(a.At), a.Workspace, a.Actor, a.From, a.Action, a.Target, a.Outcome, a.Detail}
}

func (q querier) appendAudit(ctx context.Context, a model.AuditEntry) error {
	_, err := q.exec(ctx, `INSERT INTO `+auditTable+` VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9)`, auditArgs(a)...)
	if err != nil {
		return fmt.Errorf("write audit entry %s: %w", a.Action, err)
	}
	if err := q.announce(ctx, a); err != nil {
		return err
	}
	return failpoint.Hit(failpoint.AuditAppended)
}

// ListAudit implements autopublish.Store. It orders entries by insertion, not by timestamp.
func (db *DB) ListAudit(ctx context.Context, ws string, p model.Page) ([]model.AuditEntry, error) {
	l, err := index{db}.AuditPage(ctx, ws, access.AuditFilter{}, p)
	return l.Items, err
}

// aboutZone excludes audit entries whose target is not a zone but could have the same name as one.
const aboutZone = `workspace <> '' AND action NOT LIKE 'workspace.%'`

// AuditPage implements access.Index.
func (x index) AuditPage(ctx context.Context, ws string, f access.AuditFilter, p model.Page) (none model.Listing[model.AuditEntry], err error) {
	if err := checkPage(p); err != nil {
		return none, fmt.Errorf("list audit: %w", err)
	}
	var w where
	if ws != "" {
		w.and(`workspace = ?`, ws)
	}
	if f.Zone != "" {
		w.and(x.dialect.auditZone()+` = ? AND `+aboutZone, f.Zone)
	}
	if f.Actor != "" {
		// An actor that names a token's issuer is a list of words, which may end in a parenthesis.
		word := strings.NewReplacer(`\`, `\\`, `%`, `\%`, `_`, `\_`).Replace(f.Actor)
		w.and(`(lower(actor) = lower(?) OR actor LIKE '%)' AND lower(' ' || replace(actor, ')', ' ')) LIKE lower(?) ESCAPE '\')`, f.Actor, "% "+word+" %")
	}
	if !f.Since.IsZero() {
		w.and(`at >= ?`, timeArg(f.Since))
	}
	if !f.Until.IsZero() {
		w.and(`at < ?`, timeArg(f.Until))
	}
	var (
		entries []model.AuditEntry
		last    int64 // position
	)
	err = x.read(ctx, func(q querier) error {
		if position, ok := sortKeyOf[int64](p); ok {
			w.and(`position < ?`, position)
		} else if p.After != "" {
			return unknownPageKey(p)
		}
		return q.each(ctx, func(rows *sql.Rows) error {
			var a model.AuditEntry
			err := rows.Scan(&last, &a.ID, timeColumn{&a.At}, &a.Workspace, &a.Actor, &a.From, &a.Action, &a.Target, &a.Outcome, &a.Detail)
			entries = append(entries, a)
			return err
		}, `SELECT position, id, at, workspace, actor, origin, action, target, outcome, detail FROM edge.audit`+w.String()+
			` ORDER BY position DESC LIMIT `+w.arg(p.Limit), w.args...)
	})
	if err != nil {
		return none, fmt.Errorf("list audit: %w", err)
	}
	return listing(entries, p, func(model.AuditEntry) int64 { return last })
}

// notEdits lists the actions on a zone that make no draft.
const notEdits = `'cache.purge', 'zone.discard', 'zone.verify', 'zone.release', 'zone.transfer', 'zone.publish', 'zone.rollback',
	'review.request', 'review.approve', 'review.reject'`

// ZoneEditors implements build.Store.
func (db *DB) ZoneEditors(ctx context.Context, ws string, name zone.Name, since time.Time) (actors []string, err error) {
	// MATERIALIZED makes both databases search by zone rather than scan the workspace's entries.
	err = db.single().each(ctx, func(rows *sql.Rows) error {
		actors = append(actors, "")
		return rows.Scan(&actors[len(actors)-1])
	}, `WITH recent AS MATERIALIZED (
			SELECT position, workspace, actor, action FROM edge.audit WHERE `+db.dialect.auditZone()+` = $1 AND at >= $2 AND `+aboutZone+`)
		SELECT DISTINCT actor FROM recent
		WHERE workspace = $3 AND action NOT IN (`+notEdits+`) AND position >= (
			SELECT coalesce(max(position), 0) FROM recent WHERE workspace = $3 AND action IN ('zone.create', 'zone.discard'))
		ORDER BY actor LIMIT 100`, name.String(), timeArg(cmp.Or(since, time.Unix(0, 0))), ws)
	return actors, err
}
