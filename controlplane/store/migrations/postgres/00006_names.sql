-- +goose Up

-- Identify the zone of a purge by name instead of ID. This empties the log, so a node that has
-- not applied every purge clears its whole cache.
UPDATE edge.purge_log SET floor = head, floor_id = head_id;

DROP TABLE edge.purge; -- also drops its indexes and triggers

-- All purges after floor up to head, without gaps. They remain after their zone is deleted.
CREATE TABLE edge.purge (
    sequence     bigint        PRIMARY KEY CHECK (sequence >= 1),
    id           edge.bytewise NOT NULL UNIQUE CHECK (length(id) = 36),
    workspace_id edge.bytewise NOT NULL,
    zone         edge.bytewise NOT NULL CHECK (zone <> ''), -- zone name
    kind         text          NOT NULL CHECK (kind IN ('url', 'prefix', 'tag', 'all')),
    value_list   text          NOT NULL, -- JSON
    at           timestamptz   NOT NULL,
    by           text          NOT NULL
);

CREATE INDEX purge_zone ON edge.purge (workspace_id, zone, sequence);
CREATE INDEX purge_workspace ON edge.purge (workspace_id, at);

CREATE TRIGGER purge_no_update BEFORE UPDATE OR TRUNCATE ON edge.purge FOR EACH STATEMENT
EXECUTE FUNCTION edge.refuse('what was purged never changes');

CREATE TRIGGER purge_in_order BEFORE INSERT OR DELETE ON edge.purge FOR EACH ROW EXECUTE FUNCTION edge.purge_in_order();

-- The zone name with its bytes reversed, so that all subdomains of a name form one index range.
ALTER TABLE edge.zone ADD COLUMN backwards edge.bytewise NOT NULL DEFAULT '';

UPDATE edge.zone SET backwards = reverse(name);

CREATE INDEX zone_backwards ON edge.zone (backwards);

-- Creating a zone locks this row, because the new name must be checked against all other zones.
CREATE TABLE edge.zone_names (
    one  integer PRIMARY KEY CHECK (one = 1),
    made bigint  NOT NULL CHECK (made >= 0)
);

INSERT INTO edge.zone_names (one, made) VALUES (1, 0);

CREATE TRIGGER zone_names_kept BEFORE DELETE OR TRUNCATE ON edge.zone_names FOR EACH STATEMENT
EXECUTE FUNCTION edge.refuse('the row is never deleted');
