-- +goose Up

-- Who has edited each item of a saved zone. revision is that of the zone after their last edit. A
-- published row remains until the item is edited again, because a rollback can make it a draft again.
-- See model.DraftEdit.
CREATE TABLE edge.draft_edit (
    zone_id   edge.bytewise NOT NULL,
    item      edge.bytewise NOT NULL,
    editor    edge.bytewise NOT NULL,
    holders   edge.bytewise NOT NULL,
    revision  bigint NOT NULL,
    published boolean NOT NULL DEFAULT false,
    PRIMARY KEY (zone_id, item, editor, holders)
);
CREATE INDEX draft_edit_pending ON edge.draft_edit (zone_id) WHERE NOT published;

-- The editors of the saved edits that a version published, as JSON, and the revision of the last one.
ALTER TABLE edge.zone_version ADD COLUMN editors text;
ALTER TABLE edge.zone_version ADD COLUMN draft_revision bigint;
CREATE INDEX zone_version_draft ON edge.zone_version (version) WHERE draft_revision IS NOT NULL;

-- The entries for the audit logs of workspaces that wait for the outcome of a rollout, as JSON.
CREATE TABLE edge.rollout_audit (
    rollout edge.bytewise PRIMARY KEY,
    entries text NOT NULL
);

-- A request for a second person. A workspace keeps a limited number. See approval.Request.
CREATE TABLE edge.review_request (
    id             edge.bytewise PRIMARY KEY,
    workspace_id   edge.bytewise NOT NULL REFERENCES edge.workspace (id) ON DELETE CASCADE,
    kind           text NOT NULL,
    subject        text NOT NULL,
    zone_id        edge.bytewise NOT NULL,
    zone_name      text NOT NULL,
    draft_revision bigint NOT NULL,
    summary        text NOT NULL,
    message        text NOT NULL,
    requested_by   text NOT NULL,
    holders        text NOT NULL,
    created_at     timestamptz NOT NULL,
    state          text NOT NULL,
    decided_by     text NOT NULL DEFAULT '',
    reason         text NOT NULL DEFAULT ''
);
CREATE INDEX review_request_workspace ON edge.review_request (workspace_id, id);
CREATE INDEX review_request_open ON edge.review_request (zone_id) WHERE state = 'open';

-- The audit log has the editors of existing drafts, but not their items.
WITH owned AS (
    SELECT id, workspace_id, name, revision FROM edge.zone UNION ALL SELECT id, workspace_id, name, revision FROM edge.deleted_zone
), since AS MATERIALIZED (
    SELECT z.*, (SELECT s.created_at FROM edge.snapshot s WHERE s.version = (
        SELECT max(v.version) FROM edge.zone_version v
        WHERE v.zone_id = z.id AND EXISTS (SELECT 1 FROM edge.activation a WHERE a.version = v.version))) AS published_at
    FROM owned z
), edits AS MATERIALIZED (
    SELECT z.id, z.revision, a.position, a.actor, a.action,
        max(CASE WHEN a.action = 'zone.discard' THEN a.position ELSE 0 END) OVER (PARTITION BY z.id) AS discarded
    FROM since z JOIN edge.audit a ON left(split_part(a.target, ' ', 1), 255) = z.name AND a.workspace = z.workspace_id
    WHERE (z.published_at IS NULL OR a.at >= z.published_at) AND (a.action LIKE 'record.%' OR a.action LIKE '%.put'
        OR a.action LIKE '%.delete' OR a.action IN ('zone.create', 'zone.import', 'zone.discard'))
)
INSERT INTO edge.draft_edit (zone_id, item, editor, holders, revision)
SELECT DISTINCT id, '*', actor, '', revision FROM edits WHERE position > discarded;
