-- +goose Up

-- The cluster setting on_bake_harm. An upgrade must not turn rollbacks off, so only a new installation
-- gets the default.
ALTER TABLE edge.platform ADD COLUMN on_bake_harm text NOT NULL DEFAULT 'warn' CHECK (on_bake_harm IN ('warn', 'rollback'));

UPDATE edge.platform SET on_bake_harm = 'rollback' WHERE EXISTS (SELECT 1 FROM edge.app_user) OR EXISTS (SELECT 1 FROM edge.snapshot);

-- Whether the bake only warns once its change has been reported as live.
ALTER TABLE edge.observation ADD COLUMN only_warns boolean NOT NULL DEFAULT FALSE;
