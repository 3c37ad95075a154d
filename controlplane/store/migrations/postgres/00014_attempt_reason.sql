-- +goose Up

-- Why a bake rolled the edits back, or why automatic publishing withheld them.
ALTER TABLE edge.zone_attempt ADD COLUMN reason text NOT NULL DEFAULT '';
ALTER TABLE edge.zone_attempt ADD COLUMN withheld boolean NOT NULL DEFAULT false;
