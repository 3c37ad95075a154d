-- +goose Up

-- The function modules and other large parts of the content of changes. Equal parts share a row.
CREATE TABLE edge.change_part (
    hash    edge.bytewise PRIMARY KEY,
    used_at timestamptz NOT NULL,
    data    text NOT NULL
);

-- The parts that were cut out of content, as JSON, and their total size.
ALTER TABLE edge.change ADD COLUMN parts text NOT NULL DEFAULT '[]';
ALTER TABLE edge.change ADD COLUMN part_bytes bigint NOT NULL DEFAULT 0;

CREATE INDEX change_with_parts ON edge.change (position) WHERE part_bytes > 0;
