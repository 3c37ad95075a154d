-- +goose Up

-- The TSIG key that last wrote a saved record set. The row applies only while the set has one of the
-- recent values in digest, so other edits need not remove it.
CREATE TABLE record_writer (
    zone_id  TEXT    NOT NULL REFERENCES zone (id) ON DELETE CASCADE,
    name     TEXT    NOT NULL,
    type     INTEGER NOT NULL,
    tsig_key TEXT    NOT NULL,
    digest   TEXT    NOT NULL,
    PRIMARY KEY (zone_id, name, type)
) STRICT, WITHOUT ROWID;

-- The dynamic updates that failed. Only they have a token and no user.
CREATE INDEX change_failed_update ON change (updated_at) WHERE user_id = '' AND token_id <> '' AND state IN ('failed', 'reverted');
