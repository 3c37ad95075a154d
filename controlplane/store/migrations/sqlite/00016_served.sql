-- +goose Up

-- A verified copy of the version that nodes serve, if the history has lost or damaged it.
CREATE TABLE served_copy (
    one            INTEGER PRIMARY KEY CHECK (one = 1),
    epoch          INTEGER NOT NULL,
    generation     INTEGER NOT NULL,
    version        INTEGER NOT NULL,
    content_hash   TEXT NOT NULL,
    key_id         TEXT NOT NULL,
    payload_blake3 TEXT NOT NULL,
    signature      TEXT NOT NULL,
    activation     TEXT NOT NULL,
    payload        BLOB NOT NULL
) STRICT;

-- The signed activation that the last recovery found to be lost.
ALTER TABLE platform ADD COLUMN lost_activation TEXT NOT NULL DEFAULT '';
