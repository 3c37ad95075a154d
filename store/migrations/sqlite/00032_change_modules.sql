-- +goose Up

-- The function modules of changes, in base64. Changes that contain the same module share its row.
CREATE TABLE change_module (
    hash    TEXT PRIMARY KEY,
    used_at INTEGER NOT NULL,
    module  TEXT NOT NULL
) STRICT;

-- The modules that were cut out of content, as JSON, and their total size.
ALTER TABLE change ADD COLUMN modules TEXT NOT NULL DEFAULT '[]';
ALTER TABLE change ADD COLUMN module_bytes INTEGER NOT NULL DEFAULT 0;

CREATE INDEX change_with_modules ON change (position) WHERE module_bytes > 0;
