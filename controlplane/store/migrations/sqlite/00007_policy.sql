-- +goose Up

-- The cluster's publishing policy and each rollout's trial settings, as JSON objects.
ALTER TABLE platform ADD COLUMN policy TEXT NOT NULL DEFAULT '{}';
ALTER TABLE rollout ADD COLUMN trial TEXT NOT NULL DEFAULT '{}';

-- The stages of a rollout that has more than one. members is a JSON array with the node IDs of each
-- stage.
CREATE TABLE rollout_stages (
    rollout TEXT PRIMARY KEY REFERENCES rollout (id) ON DELETE CASCADE,
    members TEXT NOT NULL,
    started INTEGER NOT NULL CHECK (started >= 1)
) STRICT;

CREATE TABLE node_label (
    node  TEXT NOT NULL REFERENCES node (id) ON DELETE CASCADE,
    name  TEXT NOT NULL,
    value TEXT NOT NULL,
    PRIMARY KEY (node, name)
) STRICT;

-- Rollout outcomes that the webhook has not yet accepted.
CREATE TABLE rollout_event (
    id       TEXT PRIMARY KEY,
    event    TEXT NOT NULL,
    attempts INTEGER NOT NULL,
    due_at   INTEGER NOT NULL
) STRICT;
