-- +goose Up

-- Whether the workspace's admins may publish its zones.
ALTER TABLE workspace ADD COLUMN admin_publish INTEGER NOT NULL DEFAULT 0;

-- Whether the change was made with that right.
ALTER TABLE change ADD COLUMN by_admin INTEGER NOT NULL DEFAULT 0;

CREATE INDEX zone_version_version ON zone_version (version);
