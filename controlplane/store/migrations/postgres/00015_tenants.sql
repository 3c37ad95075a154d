-- +goose Up

-- Permission for a workspace to have zones at and below a name in another workspace's zone. Rows
-- outlive the parent zone, because a rollback can publish it again.
CREATE TABLE edge.zone_consent (
    parent_id    edge.bytewise NOT NULL,
    name         edge.bytewise NOT NULL,
    workspace_id edge.bytewise NOT NULL REFERENCES edge.workspace (id) ON DELETE CASCADE,
    granted_at   timestamptz NOT NULL,
    PRIMARY KEY (parent_id, name)
);

CREATE INDEX zone_consent_workspace ON edge.zone_consent (workspace_id);

-- Zones whose consent was withdrawn. They are not published and do not reserve their names.
CREATE TABLE edge.withdrawn_zone (
    zone_id edge.bytewise PRIMARY KEY REFERENCES edge.zone (id) ON DELETE CASCADE
);

-- The workspace that first saved each encrypted private key. Rows are never deleted, because a copy
-- of the key stays usable. holder is above 0 only for a key that workspaces shared before this table
-- existed.
CREATE TABLE edge.key_owner (
    fingerprint  edge.bytewise NOT NULL,
    holder       integer NOT NULL,
    workspace_id edge.bytewise NOT NULL,
    PRIMARY KEY (fingerprint, holder)
);
