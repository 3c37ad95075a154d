-- +goose Up

-- The rollouts that an undo has asked to end.
CREATE TABLE edge.undone_rollout (
    rollout edge.bytewise PRIMARY KEY REFERENCES edge.rollout (id) ON DELETE CASCADE
);
