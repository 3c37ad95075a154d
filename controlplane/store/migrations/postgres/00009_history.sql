-- +goose Up

-- Content-addressed pieces of snapshot payloads, and the indexes that list them.
CREATE TABLE edge.chunk (
    hash bytea PRIMARY KEY CHECK (length(hash) = 32),
    data bytea NOT NULL
);

-- chunks lists the hashes of a payload's indexes. The payload column is empty once Migrate has moved
-- it. A pruned version has neither, and keeps its row because activations refer to it.
ALTER TABLE edge.snapshot ADD COLUMN chunks bytea;
ALTER TABLE edge.snapshot ADD COLUMN pruned_at timestamptz CHECK (pruned_at IS NULL OR activated_at IS NULL);

-- The zones in which each version differs from its parent.
CREATE TABLE edge.zone_version (
    zone_id       edge.bytewise NOT NULL,
    version       bigint NOT NULL,
    action        text NOT NULL CHECK (action IN ('add', 'change', 'remove')),
    restored_from bigint NOT NULL, -- 0 unless the zone was rolled back
    PRIMARY KEY (zone_id, version)
);

-- The saved form of a zone's rulesets and pools, by the hash of their served form. A row applies
-- from its version until the next row with the same hash.
CREATE TABLE edge.zone_source (
    zone_id edge.bytewise NOT NULL,
    served  edge.bytewise NOT NULL,
    version bigint NOT NULL,
    body    text NOT NULL,
    PRIMARY KEY (zone_id, served, version)
);

-- Edits that were rolled back, or proposed in a rollout that has not gone live.
CREATE TABLE edge.zone_attempt (
    id         edge.bytewise PRIMARY KEY,
    zone_id    edge.bytewise NOT NULL,
    version    bigint NOT NULL,
    rollout    text NOT NULL, -- empty for a rollback
    edits      bytea NOT NULL,
    cleared_by bigint NOT NULL -- the row is deleted when this version goes live
);

CREATE INDEX zone_attempt_zone ON edge.zone_attempt (zone_id);
CREATE INDEX zone_attempt_cleared ON edge.zone_attempt (cleared_by);

-- Snapshots do not record workspaces, so this is how a deleted zone finds its owner.
CREATE TABLE edge.deleted_zone (
    id           edge.bytewise PRIMARY KEY,
    workspace_id edge.bytewise NOT NULL,
    name         edge.bytewise NOT NULL
);

CREATE INDEX deleted_zone_name ON edge.deleted_zone (name);

INSERT INTO edge.deleted_zone (id, workspace_id, name)
SELECT detail::json ->> 'zone_id', workspace, target FROM edge.audit
WHERE action = 'zone.delete' AND detail LIKE '{%"zone_id":"%'
ON CONFLICT DO NOTHING;

-- Signed statements that accept the versions of an earlier signing key.
CREATE TABLE edge.key_endorsement (
    signed edge.bytewise PRIMARY KEY
);

-- Audit entries up to this position have been exported and may be deleted.
CREATE TABLE edge.audit_archive (
    through bigint PRIMARY KEY
);

DROP TRIGGER audit_append_only ON edge.audit;

CREATE TRIGGER audit_append_only BEFORE UPDATE OR TRUNCATE ON edge.audit FOR EACH STATEMENT
EXECUTE FUNCTION edge.refuse('append-only');

CREATE FUNCTION edge.audit_archived() RETURNS bigint LANGUAGE sql STABLE
AS 'SELECT coalesce(max(through), 0) FROM edge.audit_archive';

CREATE TRIGGER audit_no_delete BEFORE DELETE ON edge.audit FOR EACH ROW
WHEN (OLD.position > edge.audit_archived()) EXECUTE FUNCTION edge.refuse('append-only');

-- Chunks are already compressed.
ALTER TABLE edge.chunk ALTER COLUMN data SET STORAGE EXTERNAL;

-- A workspace's override of the cluster's auto_publish setting.
ALTER TABLE edge.workspace ADD COLUMN auto_publish text NOT NULL DEFAULT 'inherit'
    CHECK (auto_publish IN ('inherit', 'off', 'safe'));

-- The claim of one control plane to publish automatically on top of a generation.
CREATE TABLE edge.auto_publish (
    one        integer PRIMARY KEY CHECK (one = 1),
    generation bigint NOT NULL,
    expires_at timestamptz NOT NULL
);
