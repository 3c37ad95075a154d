-- +goose Up

-- The number of faults in the observation.
ALTER TABLE edge.zone_delegation ADD COLUMN faults integer NOT NULL DEFAULT 0;
CREATE INDEX zone_delegation_faulty ON edge.zone_delegation (zone_id) WHERE faults > 0;

-- The name servers that have led to a node or secondary of a zone. Each is listed under its own name
-- and under every domain above it.
CREATE TABLE edge.delegated_name (
    domain  edge.bytewise NOT NULL,
    name    edge.bytewise NOT NULL,
    zone_id edge.bytewise NOT NULL REFERENCES edge.zone (id) ON DELETE CASCADE,
    PRIMARY KEY (domain, name, zone_id)
);
CREATE INDEX delegated_name_zone ON edge.delegated_name (zone_id);

-- The next check fills in both.
UPDATE edge.zone_delegation SET due = checked_at;
