-- +goose Up

-- Whether the workspace's admins may publish its zones.
ALTER TABLE edge.workspace ADD COLUMN admin_publish boolean NOT NULL DEFAULT FALSE;

-- Whether the change was made with that right.
ALTER TABLE edge.change ADD COLUMN by_admin boolean NOT NULL DEFAULT FALSE;

CREATE INDEX zone_version_version ON edge.zone_version (version);
