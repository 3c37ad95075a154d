-- +goose Up

-- The number of faults in the observation.
ALTER TABLE zone_delegation ADD COLUMN faults INTEGER NOT NULL DEFAULT 0;
CREATE INDEX zone_delegation_faulty ON zone_delegation (zone_id) WHERE faults > 0;

-- The name servers that have led to a node or secondary of a zone. Each is listed under its own name
-- and under every domain above it.
CREATE TABLE delegated_name (
    domain  TEXT NOT NULL,
    name    TEXT NOT NULL,
    zone_id TEXT NOT NULL REFERENCES zone (id) ON DELETE CASCADE,
    PRIMARY KEY (domain, name, zone_id)
) STRICT, WITHOUT ROWID;
CREATE INDEX delegated_name_zone ON delegated_name (zone_id);

-- The next check fills in both.
UPDATE zone_delegation SET due = checked_at;
