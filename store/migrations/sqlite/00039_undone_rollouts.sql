-- +goose Up

-- The rollouts that an undo has asked to end.
CREATE TABLE undone_rollout (
    rollout TEXT PRIMARY KEY REFERENCES rollout (id) ON DELETE CASCADE
) STRICT;
