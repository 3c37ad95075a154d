package store

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// eachIn runs a statement for batches of keys, which replace its "(?)", and calls f for every row.
// f may be nil if the statement returns no rows.
func (q querier) eachIn(ctx context.Context, f func(*sql.Rows) error, statement string, keys []any) error {
	for batch := range slices.Chunk(keys, chunkRows) {
		if err := q.each(ctx, f, strings.ReplaceAll(statement, "(?)", "("+places(len(batch), 1)+")"), batch...); err != nil {
			return err
		}
	}
	return nil
}

// eachWith runs a statement for batches of rows, which it can read from a table of the form
// "name (a, b)". All their values must be strings. f is as for eachIn.
func (q querier) eachWith(ctx context.Context, f func(*sql.Rows) error, table string, rows [][]any, statement string) error {
	for batch := range slices.Chunk(rows, q.dialect.valuesRows()) {
		if err := q.each(ctx, f, `WITH `+table+` AS (VALUES `+tuples(len(batch), len(batch[0]))+`) `+statement, slices.Concat(batch...)...); err != nil {
			return err
		}
	}
	return nil
}

// insertAll inserts rows in batches and skips those that exist. into has the form "table (a, b)".
func (q querier) insertAll(ctx context.Context, into string, rows [][]any) error {
	for batch := range slices.Chunk(rows, q.dialect.valuesRows()) {
		statement := `INSERT INTO ` + into + ` VALUES ` + tuples(len(batch), len(batch[0])) + ` ON CONFLICT DO NOTHING`
		if _, err := q.exec(ctx, statement, slices.Concat(batch...)...); err != nil {
			return err
		}
	}
	return nil
}

func textArgs[S ~string](values []S) []any {
	args := make([]any, len(values))
	for i, v := range values {
		args[i] = string(v)
	}
	return args
}

// writeAndYield is like write for one step of a long task. It then waits for as long as the step took,
// so that the task holds its locks for at most half of the time.
func (db *DB) writeAndYield(ctx context.Context, f func(querier) error) error {
	began := time.Now()
	if err := db.write(ctx, f); err != nil {
		return err
	}
	const longestYield = time.Minute // the step's time includes any for which the process was suspended
	wait.Sleep(ctx, min(time.Since(began), longestYield))
	return nil
}

// deleteInBatches calls remove in one transaction after another, until it deletes fewer rows than size.
func (db *DB) deleteInBatches(ctx context.Context, size int64, remove func(q querier, limit int64) (int64, error)) error {
	for deleted := size; deleted >= size; {
		err := db.writeAndYield(ctx, func(q querier) (err error) {
			deleted, err = remove(q, size)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
