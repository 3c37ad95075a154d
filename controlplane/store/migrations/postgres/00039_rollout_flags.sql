-- +goose Up

-- Facts about a rollout that the barrier does not store. See rollout.Flag.
CREATE TABLE edge.rollout_flag (
    rollout edge.bytewise NOT NULL REFERENCES edge.rollout (id) ON DELETE CASCADE,
    flag    edge.bytewise NOT NULL,
    PRIMARY KEY (rollout, flag)
);
