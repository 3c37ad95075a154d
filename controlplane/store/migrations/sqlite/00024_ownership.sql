-- +goose Up

-- The cluster setting verify_zones.
ALTER TABLE zone_names ADD COLUMN verify INTEGER NOT NULL DEFAULT 1 CHECK (verify IN (0, 1));

-- An unverified zone holds no name, and only an operator publishes it.
ALTER TABLE zone ADD COLUMN verified INTEGER NOT NULL DEFAULT 1 CHECK (verified IN (0, 1));

-- +goose StatementBegin
CREATE TRIGGER zone_stamp_verified AFTER UPDATE OF verified ON zone
BEGIN
    UPDATE zone SET stamp = randomblob(16) WHERE id = NEW.id;
END;
-- +goose StatementEnd

-- These are the tenants' zones that are known never to have been published. Versions of the first
-- release do not list their zones, so zones that are older than those count as published.
UPDATE zone SET verified = 0
WHERE NOT EXISTS (SELECT 1 FROM zone_version WHERE zone_id = zone.id)
AND created_at > (SELECT coalesce(max(created_at), 0) FROM snapshot
    WHERE version < (SELECT coalesce(min(version), 9007199254740992) FROM zone_version))
AND (workspace_id, name) NOT IN (SELECT a.workspace, a.target FROM audit a JOIN app_user u ON u.email = a.actor
    WHERE u.operator AND a.action = 'zone.create')
AND NOT EXISTS (SELECT 1 FROM deleted_zone d JOIN zone_version v ON v.zone_id = d.id
    WHERE d.name = zone.name AND d.workspace_id = zone.workspace_id);

CREATE INDEX zone_unverified ON zone (workspace_id, backwards) WHERE NOT verified;

-- The names of deleted zones. A row below a verified zone has no effect.
CREATE TABLE reserved_name (
    backwards    TEXT PRIMARY KEY,
    name         TEXT NOT NULL,
    workspace_id TEXT NOT NULL REFERENCES workspace (id) ON DELETE CASCADE,
    reserved_at  INTEGER NOT NULL
) STRICT;

CREATE INDEX reserved_name_workspace ON reserved_name (workspace_id);

-- A name goes to the workspace that published it last.
INSERT OR IGNORE INTO reserved_name (backwards, name, workspace_id, reserved_at)
SELECT (WITH RECURSIVE r(i, t) AS (SELECT length(d.name), '' UNION ALL SELECT i - 1, t || substr(d.name, i, 1) FROM r WHERE i > 0)
    SELECT t FROM r WHERE i = 0), d.name, d.workspace_id, s.created_at
FROM deleted_zone d JOIN workspace w ON w.id = d.workspace_id
JOIN zone_version v ON v.zone_id = d.id JOIN snapshot s ON s.version = v.version
WHERE d.name NOT IN (SELECT name FROM zone WHERE verified)
ORDER BY v.version DESC;
