-- +goose Up

-- Permission for a workspace to have zones at and below a name in another workspace's zone. Rows
-- outlive the parent zone, because a rollback can publish it again.
CREATE TABLE zone_consent (
    parent_id    TEXT NOT NULL,
    name         TEXT NOT NULL,
    workspace_id TEXT NOT NULL REFERENCES workspace (id) ON DELETE CASCADE,
    granted_at   INTEGER NOT NULL,
    PRIMARY KEY (parent_id, name)
) STRICT;

CREATE INDEX zone_consent_workspace ON zone_consent (workspace_id);

-- Zones whose consent was withdrawn. They are not published and do not reserve their names.
CREATE TABLE withdrawn_zone (
    zone_id TEXT PRIMARY KEY REFERENCES zone (id) ON DELETE CASCADE
) STRICT;

-- The workspace that first saved each encrypted private key. Rows are never deleted, because a copy
-- of the key stays usable. holder is above 0 only for a key that workspaces shared before this table
-- existed.
CREATE TABLE key_owner (
    fingerprint  TEXT NOT NULL,
    holder       INTEGER NOT NULL,
    workspace_id TEXT NOT NULL,
    PRIMARY KEY (fingerprint, holder)
) STRICT;
