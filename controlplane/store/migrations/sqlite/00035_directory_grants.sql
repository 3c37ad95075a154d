-- +goose Up

-- An inherited grant of a directory has a zone_id and an empty workspace_id. Migrate adds those of
-- existing sites. A revoked grant remains if deleting it would give somebody access.
CREATE TABLE earlier_grant AS SELECT * FROM origin_grant;
DROP TABLE origin_grant;

CREATE TABLE origin_grant (
    prefix       TEXT NOT NULL,
    workspace_id TEXT NOT NULL,
    granted_at   INTEGER NOT NULL,
    zone_id      TEXT NOT NULL DEFAULT '',
    revoked      INTEGER NOT NULL DEFAULT 0,
    PRIMARY KEY (prefix, workspace_id, zone_id)
) STRICT;

INSERT INTO origin_grant (prefix, workspace_id, granted_at) SELECT prefix, workspace_id, granted_at FROM earlier_grant;
DROP TABLE earlier_grant;
