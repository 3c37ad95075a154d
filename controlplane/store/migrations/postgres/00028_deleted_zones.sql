-- +goose Up

-- A status finds the deleted zones of a workspace, and those above and below its names.
ALTER TABLE edge.deleted_zone ADD COLUMN backwards edge.bytewise NOT NULL DEFAULT '';

UPDATE edge.deleted_zone SET backwards = reverse(name);

CREATE INDEX deleted_zone_backwards ON edge.deleted_zone (backwards);
CREATE INDEX deleted_zone_workspace ON edge.deleted_zone (workspace_id);
