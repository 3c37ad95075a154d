-- +goose Up

-- The identity of this copy of the database, which is its user_version. After a restore, nothing is
-- signed in held_epoch until nodes have reported.
CREATE TABLE database_copy (
    one             INTEGER PRIMARY KEY CHECK (one = 1),
    identity        TEXT NOT NULL,
    held_epoch      INTEGER,
    first_report_at INTEGER
) STRICT;

INSERT INTO database_copy (one, identity) VALUES (1, '0');

-- The nodes whose stored reports come from a backup.
CREATE TABLE unreported_node (
    node TEXT PRIMARY KEY REFERENCES node (id) ON DELETE CASCADE
) STRICT;

-- Holds a row only while a control plane tests whether a full disk has space again.
CREATE TABLE disk_probe (
    data BLOB NOT NULL
) STRICT;
