-- +goose Up

-- The setting on_bake_harm=rollback becomes bake=30m, if an operator chose it. Schema 48 also set it
-- in every upgrade, but without an audit entry. A later prune may have archived a choice's entry.
UPDATE platform
SET policy = json_set(policy, '$.bake', '30m'), settings_revision = settings_revision + 1
WHERE on_bake_harm = 'rollback'
    AND coalesce(policy ->> 'bake', '') NOT GLOB '*[1-9]*'
    AND EXISTS (
        SELECT 1 FROM audit
        WHERE action = 'cluster.on_bake_harm' OR (
            action = 'history.prune' AND detail LIKE '%"audit_through":%'
            AND at >= (SELECT unixepoch(min(tstamp)) * 1000000 FROM schema_version WHERE version_id = 48)));

ALTER TABLE platform DROP COLUMN on_bake_harm;

-- These requests name no edits, only a plan hash that is no longer computed. Rejections stay in force.
UPDATE review_request
SET state = 'void', content = NULL, reason = 'it was made before release 0.6.0, and does not list its edits'
WHERE state = 'open' AND content LIKE '{"whole":true%';
