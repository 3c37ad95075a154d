-- +goose Up

-- Identify the zone of a purge by name instead of ID. This empties the log, so a node that has
-- not applied every purge clears its whole cache.
UPDATE purge_log SET floor = head, floor_id = head_id;

DROP TABLE purge; -- also drops its indexes and triggers

-- All purges after floor up to head, without gaps. They remain after their zone is deleted.
CREATE TABLE purge (
    sequence     INTEGER PRIMARY KEY CHECK (sequence >= 1),
    id           TEXT    NOT NULL UNIQUE CHECK (length(id) = 36),
    workspace_id TEXT    NOT NULL,
    zone         TEXT    NOT NULL CHECK (zone <> ''), -- zone name
    kind         TEXT    NOT NULL CHECK (kind IN ('url', 'prefix', 'tag', 'all')),
    value_list   TEXT    NOT NULL, -- JSON
    at           INTEGER NOT NULL,
    by           TEXT    NOT NULL
) STRICT;

CREATE INDEX purge_zone ON purge (workspace_id, zone, sequence);
CREATE INDEX purge_workspace ON purge (workspace_id, at);

-- +goose StatementBegin
CREATE TRIGGER purge_no_update BEFORE UPDATE ON purge
BEGIN
    SELECT RAISE(ABORT, 'purge: what was purged never changes');
END;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE TRIGGER purge_below_floor BEFORE DELETE ON purge WHEN OLD.sequence > (SELECT floor FROM purge_log)
BEGIN
    SELECT RAISE(ABORT, 'purge: nodes may not have it yet');
END;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE TRIGGER purge_next BEFORE INSERT ON purge
WHEN NOT EXISTS (SELECT 1 FROM purge_log WHERE head = NEW.sequence AND head_id = NEW.id)
  OR EXISTS (SELECT 1 FROM purge WHERE sequence = NEW.sequence)
BEGIN
    SELECT RAISE(ABORT, 'purge: its number is not the one that was taken');
END;
-- +goose StatementEnd

-- The zone name with its bytes reversed, so that all subdomains of a name form one index range.
ALTER TABLE zone ADD COLUMN backwards TEXT NOT NULL DEFAULT '';

UPDATE zone SET backwards = (
    WITH RECURSIVE r(i, s) AS (SELECT length(zone.name), '' UNION ALL SELECT i - 1, s || substr(zone.name, i, 1) FROM r WHERE i > 0)
    SELECT s FROM r WHERE i = 0);

CREATE INDEX zone_backwards ON zone (backwards);

-- Creating a zone locks this row, because the new name must be checked against all other zones.
CREATE TABLE zone_names (
    one  INTEGER PRIMARY KEY CHECK (one = 1),
    made INTEGER NOT NULL CHECK (made >= 0)
) STRICT;

INSERT INTO zone_names (one, made) VALUES (1, 0);

-- +goose StatementBegin
CREATE TRIGGER zone_names_kept BEFORE DELETE ON zone_names
BEGIN
    SELECT RAISE(ABORT, 'zone_names: the row is never deleted');
END;
-- +goose StatementEnd
