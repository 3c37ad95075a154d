-- +goose Up

-- Why a bake rolled the edits back, or why automatic publishing withheld them.
ALTER TABLE zone_attempt ADD COLUMN reason TEXT NOT NULL DEFAULT '';
ALTER TABLE zone_attempt ADD COLUMN withheld INTEGER NOT NULL DEFAULT 0 CHECK (withheld IN (0, 1));
