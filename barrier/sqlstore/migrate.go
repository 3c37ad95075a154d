package sqlstore

import (
	"context"
	"database/sql"
	"embed"
	"fmt"

	"github.com/guardyn-edge/guardyn/internal/sys/sqlconn"
)

//go:embed migrations
var migrationFiles embed.FS

// migrationLock is the key of the PostgreSQL advisory lock that serializes migrations. It spells
// "barrier" in ASCII.
const migrationLock int64 = 0x62617272696572

// SchemaError reports that the database's schema version differs from the one this build requires.
type SchemaError struct {
	Have int64 // 0 if the tables do not exist
	Want int64
}

func (e *SchemaError) Error() string {
	switch {
	case e.Have == 0:
		return "the database has no barrier tables yet: migrate it"
	case e.Have < e.Want:
		return fmt.Sprintf("the barrier schema is version %d, but this program needs %d: migrate the database", e.Have, e.Want)
	default:
		return fmt.Sprintf("the barrier schema is version %d, but this program supports only %d: upgrade the program", e.Have, e.Want)
	}
}

func checkSchema(have, want int64) error {
	if have != want {
		return &SchemaError{Have: have, Want: want}
	}
	return nil
}

// Migrate creates or upgrades the barrier's tables and leaves other tables alone. It records the
// version in barrier.schema_version, or barrier_schema_version on SQLite. Several processes may
// call it concurrently. If the schema is newer than this build, it changes nothing and returns a
// *SchemaError.
//
// On PostgreSQL the pool needs two connections, and the role must own the schema "barrier" or be
// able to create it.
func Migrate(ctx context.Context, db *sql.DB, d Dialect) error {
	have, err := d.schema().Migrate(ctx, db)
	if err != nil {
		return err
	}
	if err := checkSchema(have, d.schema().Latest()); err != nil {
		return err
	}
	return createStageTable(ctx, db, d)
}

// SchemaVersion returns the version of the barrier's tables in db, or 0 if they do not exist.
func SchemaVersion(ctx context.Context, db *sql.DB, d Dialect) (int64, error) {
	version, err := d.schema().Version(ctx, db)
	if err != nil {
		return 0, fmt.Errorf("read the version of the barrier's tables: %w", err)
	}
	return version, nil
}

func (d Dialect) schema() sqlconn.Schema {
	s := sqlconn.Schema{Files: migrationFiles, Dir: "migrations/" + string(d), Table: d.rewrite("barrier.schema_version"), Transient: Transient}
	if d == Postgres {
		s.Lock = migrationLock
	}
	return s
}
