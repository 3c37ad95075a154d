-- +goose Up

-- Content-addressed pieces of snapshot payloads, and the indexes that list them.
CREATE TABLE chunk (
    hash BLOB PRIMARY KEY CHECK (length(hash) = 32),
    data BLOB NOT NULL
) STRICT;

-- chunks lists the hashes of a payload's indexes. The payload column is empty once Migrate has moved
-- it. A pruned version has neither, and keeps its row because activations refer to it.
ALTER TABLE snapshot ADD COLUMN chunks BLOB;
ALTER TABLE snapshot ADD COLUMN pruned_at INTEGER CHECK (pruned_at IS NULL OR activated_at IS NULL);

-- The zones in which each version differs from its parent.
CREATE TABLE zone_version (
    zone_id       TEXT NOT NULL,
    version       INTEGER NOT NULL,
    action        TEXT NOT NULL CHECK (action IN ('add', 'change', 'remove')),
    restored_from INTEGER NOT NULL, -- 0 unless the zone was rolled back
    PRIMARY KEY (zone_id, version)
) STRICT;

-- The saved form of a zone's rulesets and pools, by the hash of their served form. A row applies
-- from its version until the next row with the same hash.
CREATE TABLE zone_source (
    zone_id TEXT NOT NULL,
    served  TEXT NOT NULL,
    version INTEGER NOT NULL,
    body    TEXT NOT NULL,
    PRIMARY KEY (zone_id, served, version)
) STRICT;

-- Edits that were rolled back, or proposed in a rollout that has not gone live.
CREATE TABLE zone_attempt (
    id         TEXT PRIMARY KEY,
    zone_id    TEXT NOT NULL,
    version    INTEGER NOT NULL,
    rollout    TEXT NOT NULL, -- empty for a rollback
    edits      BLOB NOT NULL,
    cleared_by INTEGER NOT NULL -- the row is deleted when this version goes live
) STRICT;

CREATE INDEX zone_attempt_zone ON zone_attempt (zone_id);
CREATE INDEX zone_attempt_cleared ON zone_attempt (cleared_by);

-- Snapshots do not record workspaces, so this is how a deleted zone finds its owner.
CREATE TABLE deleted_zone (
    id           TEXT PRIMARY KEY,
    workspace_id TEXT NOT NULL,
    name         TEXT NOT NULL
) STRICT;

CREATE INDEX deleted_zone_name ON deleted_zone (name);

INSERT INTO deleted_zone (id, workspace_id, name)
SELECT detail ->> 'zone_id', workspace, target FROM audit
WHERE action = 'zone.delete' AND detail LIKE '{%"zone_id":"%'
ON CONFLICT DO NOTHING;

-- Signed statements that accept the versions of an earlier signing key.
CREATE TABLE key_endorsement (
    signed TEXT PRIMARY KEY
) STRICT;

-- Audit entries up to this position have been exported and may be deleted.
CREATE TABLE audit_archive (
    through INTEGER PRIMARY KEY
) STRICT;

DROP TRIGGER audit_no_delete;

-- +goose StatementBegin
CREATE TRIGGER audit_no_delete BEFORE DELETE ON audit
WHEN OLD.position > (SELECT coalesce(max(through), 0) FROM audit_archive)
BEGIN
    SELECT RAISE(ABORT, 'audit: append-only');
END;
-- +goose StatementEnd

-- A workspace's override of the cluster's auto_publish setting.
ALTER TABLE workspace ADD COLUMN auto_publish TEXT NOT NULL DEFAULT 'inherit'
    CHECK (auto_publish IN ('inherit', 'off', 'safe'));

-- The claim of one control plane to publish automatically on top of a generation.
CREATE TABLE auto_publish (
    one        INTEGER PRIMARY KEY CHECK (one = 1),
    generation INTEGER NOT NULL,
    expires_at INTEGER NOT NULL
) STRICT;
