-- +goose Up

-- A status finds the deleted zones of a workspace, and those above and below its names.
ALTER TABLE deleted_zone ADD COLUMN backwards TEXT NOT NULL DEFAULT '';

UPDATE deleted_zone SET backwards = (
    WITH RECURSIVE r(i, s) AS (SELECT length(deleted_zone.name), '' UNION ALL SELECT i - 1, s || substr(deleted_zone.name, i, 1) FROM r WHERE i > 0)
    SELECT s FROM r WHERE i = 0);

CREATE INDEX deleted_zone_backwards ON deleted_zone (backwards);
CREATE INDEX deleted_zone_workspace ON deleted_zone (workspace_id);
