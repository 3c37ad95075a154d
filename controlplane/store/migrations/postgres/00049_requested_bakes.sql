-- +goose Up

-- The setting on_bake_harm=rollback becomes bake=30m, if an operator chose it. Schema 48 also set it
-- in every upgrade, but without an audit entry. A later prune may have archived a choice's entry.
UPDATE edge.platform
SET policy = jsonb_set(policy::jsonb, '{bake}', '"30m"')::text, settings_revision = settings_revision + 1
WHERE on_bake_harm = 'rollback'
    AND coalesce(policy::jsonb ->> 'bake', '') !~ '[1-9]'
    AND EXISTS (
        SELECT 1 FROM edge.audit
        WHERE action = 'cluster.on_bake_harm' OR (
            action = 'history.prune' AND detail LIKE '%"audit_through":%'
            AND at >= (SELECT min(tstamp) FROM edge.schema_version WHERE version_id = 48)));

ALTER TABLE edge.platform DROP COLUMN on_bake_harm;

-- These requests name no edits, only a plan hash that is no longer computed. Rejections stay in force.
UPDATE edge.review_request
SET state = 'void', content = NULL, reason = 'it was made before release 0.6.0, and does not list its edits'
WHERE state = 'open' AND content LIKE '{"whole":true%';
