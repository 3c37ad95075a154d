-- +goose Up

-- The cluster setting verify_zones.
ALTER TABLE edge.zone_names ADD COLUMN verify boolean NOT NULL DEFAULT TRUE;

-- An unverified zone holds no name, and only an operator publishes it.
ALTER TABLE edge.zone ADD COLUMN verified boolean NOT NULL DEFAULT TRUE;

-- These are the tenants' zones that are known never to have been published. Versions of the first
-- release do not list their zones, so zones that are older than those count as published.
UPDATE edge.zone SET verified = FALSE
WHERE NOT EXISTS (SELECT 1 FROM edge.zone_version WHERE zone_id = zone.id)
AND created_at > (SELECT coalesce(max(created_at), 'epoch') FROM edge.snapshot
    WHERE version < (SELECT coalesce(min(version), 9007199254740992) FROM edge.zone_version))
AND NOT EXISTS (SELECT 1 FROM edge.audit a JOIN edge.app_user u ON u.email = a.actor
    WHERE u.operator AND a.action = 'zone.create' AND a.workspace = zone.workspace_id AND a.target = zone.name)
AND NOT EXISTS (SELECT 1 FROM edge.deleted_zone d JOIN edge.zone_version v ON v.zone_id = d.id
    WHERE d.name = zone.name AND d.workspace_id = zone.workspace_id);

CREATE INDEX zone_unverified ON edge.zone (workspace_id, backwards) WHERE NOT verified;

-- The names of deleted zones. A row below a verified zone has no effect.
CREATE TABLE edge.reserved_name (
    backwards    edge.bytewise PRIMARY KEY,
    name         edge.bytewise NOT NULL,
    workspace_id edge.bytewise NOT NULL REFERENCES edge.workspace (id) ON DELETE CASCADE,
    reserved_at  timestamptz NOT NULL
);

CREATE INDEX reserved_name_workspace ON edge.reserved_name (workspace_id);

-- A name goes to the workspace that published it last.
INSERT INTO edge.reserved_name (backwards, name, workspace_id, reserved_at)
SELECT DISTINCT ON (d.name) reverse(d.name), d.name, d.workspace_id, s.created_at
FROM edge.deleted_zone d JOIN edge.workspace w ON w.id = d.workspace_id
JOIN edge.zone_version v ON v.zone_id = d.id JOIN edge.snapshot s ON s.version = v.version
WHERE d.name NOT IN (SELECT name FROM edge.zone WHERE verified)
ORDER BY d.name, v.version DESC;
