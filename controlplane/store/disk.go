package store

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/guardyn-edge/guardyn/internal/sys/dberr"
)

// probeBytes is how much a disk must accept to count as repaired. Small writes prove nothing, because
// they often fit into pages that the database already has.
const probeBytes = 1 << 20

// noteDiskFault remembers a write error that the disk caused, and makes it match dberr.ErrDisk.
func (db *DB) noteDiskFault(err error) error {
	if db.dialect.fault(err) != faultDisk {
		return err
	}
	db.diskFailed.Store(true)
	return fmt.Errorf("%w: %w", dberr.ErrDisk, err)
}

// disk implements controlplane.Disk.
type disk struct{ db *DB }

func (d disk) Failed() bool { return d.db.diskFailed.Load() }

func (d disk) Probe(ctx context.Context) error {
	data := make([]byte, probeBytes)
	rand.Read(data) // PostgreSQL would compress zeros
	// SQLite might never write pages that the same transaction frees, so there are two.
	err := d.db.write(ctx, func(q querier) error {
		_, err := q.exec(ctx, `INSERT INTO edge.disk_probe (data) VALUES ($1)`, data)
		return err
	})
	if err != nil {
		return err
	}
	err = d.db.write(ctx, func(q querier) error {
		_, err := q.exec(ctx, `DELETE FROM edge.disk_probe`)
		return err
	})
	if err == nil {
		d.db.diskFailed.Store(false)
	}
	return err
}
