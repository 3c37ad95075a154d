package store

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
	"github.com/guardyn-edge/guardyn/internal/sys/sqlconn"
)

// dumpPostgres runs pg_dump, which makes a consistent copy of the database.
func (db *DB) dumpPostgres(ctx context.Context, rawURL, path string) error {
	conn, err := pgx.ConnectConfig(ctx, db.listen)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	shared, err := sqlconn.SharesSessions(ctx, conn)
	if err != nil {
		return err
	}
	dump := func(target string, env []string) error {
		return streamPostgresTool(ctx, io.Discard, env, "pg_dump", "--dbname="+target, "--no-password",
			"--format=custom", "--schema=edge", "--schema=barrier", "--no-owner", "--no-privileges", "--file="+path)
	}
	if shared {
		return withPinnedSession(ctx, conn, dump)
	}
	_ = conn.Close(ctx) // frees a connection for pg_dump
	env := os.Environ()
	if db.listen.Password != "" {
		env = append(env, "PGPASSWORD="+db.listen.Password) // other users can read arguments
	}
	return dump(libpqURL(rawURL, db.listen.RuntimeParams), env)
}

// restorePostgres loads an archive in one transaction, so that a failed restore changes nothing.
func restorePostgres(ctx context.Context, rawURL, backup string) error {
	db, err := connect(ctx, rawURL, false)
	if err != nil {
		return err
	}
	var edge, cohort bool // whether each schema exists
	var things int
	err = db.reader.QueryRowContext(ctx, `SELECT to_regnamespace('edge') IS NOT NULL, to_regnamespace('barrier') IS NOT NULL,
		(SELECT count(*) FROM pg_class WHERE relnamespace IN (to_regnamespace('edge'), to_regnamespace('barrier')))`).Scan(&edge, &cohort, &things)
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	if things > 0 {
		return fmt.Errorf("restore needs empty PostgreSQL schemas edge and barrier: %w", ErrNotEmpty)
	}
	contents, err := runPostgresTool(ctx, "pg_restore", "--list", backup)
	if err != nil {
		return cmp.Or(checkRestoreTool(ctx, backup), err)
	}
	if !bytes.Contains(contents, []byte(" TABLE edge schema_version ")) {
		return fmt.Errorf("%s: not a backup of a control plane: the expected tables are missing", backup)
	}
	if err := checkPostgresArchive(ctx, backup); err != nil {
		return fmt.Errorf("%s: %w", backup, err)
	}
	args := []string{"--file=-", "--no-owner", "--no-privileges"}
	if edge || cohort {
		// Restore into the existing schemas. They may have been created in advance because this
		// role cannot create them.
		list, err := contentsWithout(contents, map[string]bool{" SCHEMA - edge ": edge, " SCHEMA - barrier ": cohort})
		if err != nil {
			return err
		}
		defer os.Remove(list)
		args = append(args, "--use-list="+list)
	}
	if err := loadArchive(ctx, db.listen, append(args, backup)); err != nil {
		return err
	}
	return failpoint.Hit(failpoint.Restored)
}

// checkPostgresArchive reads the schema's version out of the archive before anything is restored.
func checkPostgresArchive(ctx context.Context, backup string) error {
	text, err := runPostgresTool(ctx, "pg_restore", "--data-only", "--schema=edge", "--table=schema_version", "--file=-", backup)
	if err != nil {
		return err
	}
	var have int64
	column := -1
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case strings.HasPrefix(line, "COPY edge.schema_version ("):
			_, rest, _ := strings.Cut(line, "(")
			names, _, _ := strings.Cut(rest, ")")
			column = slices.Index(strings.Split(names, ", "), "version_id")
		case line == `\.`:
			column = -1
		case column >= 0:
			if fields := strings.Split(line, "\t"); column < len(fields) {
				version, err := strconv.ParseInt(fields[column], 10, 64)
				if err != nil {
					return fmt.Errorf("reading the backup's schema version: %w", err)
				}
				have = max(have, version)
			}
		}
	}
	want := postgresDialect{}.schema().Latest()
	switch {
	case have == 0:
		return errors.New("the backup has no schema version")
	case have > want:
		return &SchemaError{Have: have, Want: want}
	}
	return nil
}

// contentsWithout writes a pg_restore list file that skips creating the schemas that already exist.
func contentsWithout(contents []byte, standing map[string]bool) (path string, err error) {
	f, err := os.CreateTemp("", "gdn-restore-*")
	if err != nil {
		return "", err
	}
	for line := range bytes.Lines(contents) {
		made := false
		for schema, stands := range standing {
			made = made || stands && bytes.Contains(line, []byte(schema))
		}
		if !made {
			if _, err := f.Write(line); err != nil {
				return "", errors.Join(err, f.Close(), os.Remove(f.Name()))
			}
		}
	}
	if err := f.Close(); err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), nil
}
