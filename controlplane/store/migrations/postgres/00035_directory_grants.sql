-- +goose Up

-- An inherited grant of a directory has a zone_id and an empty workspace_id. Migrate adds those of
-- existing sites. A revoked grant remains if deleting it would give somebody access.
ALTER TABLE edge.origin_grant
    ADD COLUMN zone_id edge.bytewise NOT NULL DEFAULT '',
    ADD COLUMN revoked boolean NOT NULL DEFAULT false,
    DROP CONSTRAINT origin_grant_pkey,
    ADD PRIMARY KEY (prefix, workspace_id, zone_id);
