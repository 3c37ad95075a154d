-- +goose Up

-- The cluster setting name_servers, separated by spaces.
ALTER TABLE zone_names ADD COLUMN name_servers TEXT NOT NULL DEFAULT '';

-- The last check of each zone's delegation, and when the next one is due.
CREATE TABLE zone_delegation (
    zone_id     TEXT PRIMARY KEY REFERENCES zone (id) ON DELETE CASCADE,
    checked_at  INTEGER NOT NULL,
    due         INTEGER NOT NULL,
    observation TEXT NOT NULL
) STRICT;
