-- +goose Up

-- The cluster setting name_servers, separated by spaces.
ALTER TABLE edge.zone_names ADD COLUMN name_servers text NOT NULL DEFAULT '';

-- The last check of each zone's delegation, and when the next one is due.
CREATE TABLE edge.zone_delegation (
    zone_id     edge.bytewise PRIMARY KEY REFERENCES edge.zone (id) ON DELETE CASCADE,
    checked_at  timestamptz NOT NULL,
    due         timestamptz NOT NULL,
    observation text NOT NULL
);
