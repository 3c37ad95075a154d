-- +goose Up

-- Who has edited each item of a saved zone. revision is that of the zone after their last edit. A
-- published row remains until the item is edited again, because a rollback can make it a draft again.
-- See model.DraftEdit.
CREATE TABLE draft_edit (
    zone_id   TEXT NOT NULL,
    item      TEXT NOT NULL,
    editor    TEXT NOT NULL,
    holders   TEXT NOT NULL,
    revision  INTEGER NOT NULL,
    published INTEGER NOT NULL DEFAULT 0,
    PRIMARY KEY (zone_id, item, editor, holders)
) STRICT;
CREATE INDEX draft_edit_pending ON draft_edit (zone_id) WHERE NOT published;

-- The editors of the saved edits that a version published, as JSON, and the revision of the last one.
ALTER TABLE zone_version ADD COLUMN editors TEXT;
ALTER TABLE zone_version ADD COLUMN draft_revision INTEGER;
CREATE INDEX zone_version_draft ON zone_version (version) WHERE draft_revision IS NOT NULL;

-- The entries for the audit logs of workspaces that wait for the outcome of a rollout, as JSON.
CREATE TABLE rollout_audit (
    rollout TEXT PRIMARY KEY,
    entries TEXT NOT NULL
) STRICT;

-- A request for a second person. A workspace keeps a limited number. See approval.Request.
CREATE TABLE review_request (
    id             TEXT PRIMARY KEY,
    workspace_id   TEXT NOT NULL REFERENCES workspace (id) ON DELETE CASCADE,
    kind           TEXT NOT NULL,
    subject        TEXT NOT NULL,
    zone_id        TEXT NOT NULL,
    zone_name      TEXT NOT NULL,
    draft_revision INTEGER NOT NULL,
    summary        TEXT NOT NULL,
    message        TEXT NOT NULL,
    requested_by   TEXT NOT NULL,
    holders        TEXT NOT NULL,
    created_at     INTEGER NOT NULL,
    state          TEXT NOT NULL,
    decided_by     TEXT NOT NULL DEFAULT '',
    reason         TEXT NOT NULL DEFAULT ''
) STRICT;
CREATE INDEX review_request_workspace ON review_request (workspace_id, id);
CREATE INDEX review_request_open ON review_request (zone_id) WHERE state = 'open';

-- The audit log has the editors of existing drafts, but not their items.
WITH owned AS (
    SELECT id, workspace_id, name, revision FROM zone UNION ALL SELECT id, workspace_id, name, revision FROM deleted_zone
), since AS MATERIALIZED (
    SELECT z.*, (SELECT s.created_at FROM snapshot s WHERE s.version = (
        SELECT max(v.version) FROM zone_version v
        WHERE v.zone_id = z.id AND EXISTS (SELECT 1 FROM activation a WHERE a.version = v.version))) AS published_at
    FROM owned z
), edits AS MATERIALIZED (
    SELECT z.id, z.revision, a.position, a.actor, a.action,
        max(CASE WHEN a.action = 'zone.discard' THEN a.position ELSE 0 END) OVER (PARTITION BY z.id) AS discarded
    FROM since z JOIN audit a ON substr(a.target, 1, instr(a.target || ' ', ' ') - 1) = z.name AND a.workspace = z.workspace_id
    WHERE (z.published_at IS NULL OR a.at >= z.published_at) AND (a.action LIKE 'record.%' OR a.action LIKE '%.put'
        OR a.action LIKE '%.delete' OR a.action IN ('zone.create', 'zone.import', 'zone.discard'))
)
INSERT INTO draft_edit (zone_id, item, editor, holders, revision)
SELECT DISTINCT id, '*', actor, '', revision FROM edits WHERE position > discarded;
