-- +goose Up

-- Facts about a rollout that the barrier does not store. See rollout.Flag.
CREATE TABLE rollout_flag (
    rollout TEXT NOT NULL REFERENCES rollout (id) ON DELETE CASCADE,
    flag    TEXT NOT NULL,
    PRIMARY KEY (rollout, flag)
) STRICT;
