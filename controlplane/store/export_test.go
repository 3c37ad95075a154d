package store

import (
	"context"
	"errors"
)

// BackupAsIs is Backup without a look at the schema.
func BackupAsIs(ctx context.Context, rawURL, path string) error {
	db, err := connect(ctx, rawURL, false)
	if err != nil {
		return err
	}
	defer db.Close()
	return placeFile(path, func(temporary string) error { return db.copyTo(ctx, rawURL, temporary) })
}

// OpenAt brings a new database to an old schema and opens it, as a build of that time did.
func OpenAt(ctx context.Context, rawURL string, version int64) (*DB, error) {
	db, err := connect(ctx, rawURL, true)
	if err != nil {
		return nil, err
	}
	if err := db.dialect.schema().UpTo(ctx, db.writer, version); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// MaxEditedZones is the length beyond which the list of edited zones is emptied.
const MaxEditedZones = maxEditedZones
