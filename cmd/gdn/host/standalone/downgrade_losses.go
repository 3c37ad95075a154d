package standalone

import (
	"context"
	"database/sql"
	"net/url"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/datadir"
	"github.com/guardyn-edge/guardyn/controlplane/store"
)

// Loss is an entry of the audit log that a downgrade drops.
type Loss struct {
	At                    time.Time
	Actor, Action, Target string
}

// openAnySchema is for the columns that are the same in every release. Package store reads only its own
// schema.
func openAnySchema(path string) (*sql.DB, error) {
	// Only a connection that may write removes the write-ahead log when it closes.
	return sql.Open("sqlite", "file:"+(&url.URL{Path: path}).EscapedPath()+"?mode=rw&_pragma=busy_timeout(10000)")
}

// Losses lists the actions since the copy was taken, oldest first. After Commit, it includes those
// done until the control plane stopped.
func (d *Downgrade) Losses(ctx context.Context) (all []Loss, _ error) {
	db, err := openAnySchema(d.newerDatabase())
	if err != nil {
		return nil, err
	}
	defer db.Close()
	db.SetMaxOpenConns(1) // an attachment belongs to its connection
	if _, err := db.ExecContext(ctx, `ATTACH ? AS copy`, d.copiedDatabase()); err != nil {
		return nil, err
	}
	rows, err := db.QueryContext(ctx, `SELECT at, actor, action, target FROM main.audit
		WHERE outcome = 'ok' AND id NOT IN (SELECT id FROM copy.audit) ORDER BY position`)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var l Loss
		var at int64
		if err := rows.Scan(&at, &l.Actor, &l.Action, &l.Target); err != nil {
			return nil, err
		}
		l.At = time.UnixMicro(at)
		all = append(all, l)
	}
	return all, rows.Err()
}

// Unfinished counts the changes and dynamic updates in the queue, which the audit log does not have yet. It
// is 0 if this build cannot read the database.
func (d *Downgrade) Unfinished(ctx context.Context) int {
	db, err := store.Open(ctx, datadir.DatabaseURL(d.backups.data))
	if err != nil {
		return 0
	}
	defer db.Close()
	queue, _ := db.Tables().Queue.Summary(ctx)
	return queue.Open
}
