-- +goose Up

-- The function modules of changes, in base64. Changes that contain the same module share its row.
CREATE TABLE edge.change_module (
    hash    edge.bytewise PRIMARY KEY,
    used_at timestamptz NOT NULL,
    module  text NOT NULL
);

-- The modules that were cut out of content, as JSON, and their total size.
ALTER TABLE edge.change ADD COLUMN modules text NOT NULL DEFAULT '[]';
ALTER TABLE edge.change ADD COLUMN module_bytes bigint NOT NULL DEFAULT 0;

CREATE INDEX change_with_modules ON edge.change (position) WHERE module_bytes > 0;
