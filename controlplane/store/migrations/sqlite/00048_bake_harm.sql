-- +goose Up

-- The cluster setting on_bake_harm. An upgrade must not turn rollbacks off, so only a new installation
-- gets the default.
ALTER TABLE platform ADD COLUMN on_bake_harm TEXT NOT NULL DEFAULT 'warn' CHECK (on_bake_harm IN ('warn', 'rollback'));

UPDATE platform SET on_bake_harm = 'rollback' WHERE EXISTS (SELECT 1 FROM app_user) OR EXISTS (SELECT 1 FROM snapshot);

-- Whether the bake only warns once its change has been reported as live.
ALTER TABLE observation ADD COLUMN only_warns INTEGER NOT NULL DEFAULT FALSE;
