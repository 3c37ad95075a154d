-- +goose Up

-- The function modules and other large parts of the content of changes. Equal parts share a row.
CREATE TABLE change_part (
    hash    TEXT PRIMARY KEY,
    used_at INTEGER NOT NULL,
    data    TEXT NOT NULL
) STRICT;

-- The parts that were cut out of content, as JSON, and their total size.
ALTER TABLE change ADD COLUMN parts TEXT NOT NULL DEFAULT '[]';
ALTER TABLE change ADD COLUMN part_bytes INTEGER NOT NULL DEFAULT 0;

CREATE INDEX change_with_parts ON change (position) WHERE part_bytes > 0;
