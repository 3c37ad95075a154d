-- +goose Up

-- The harm that replay has predicted for saved edits. A deleted zone can have some. See refused.Edit.
CREATE TABLE refused_edit (
    zone_id TEXT NOT NULL,
    effect  TEXT NOT NULL,
    body    BLOB NOT NULL,
    PRIMARY KEY (zone_id, effect)
) STRICT;
