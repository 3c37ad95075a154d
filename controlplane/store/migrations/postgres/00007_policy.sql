-- +goose Up

-- The cluster's publishing policy and each rollout's trial settings, as JSON objects.
ALTER TABLE edge.platform ADD COLUMN policy text NOT NULL DEFAULT '{}';
ALTER TABLE edge.rollout ADD COLUMN trial text NOT NULL DEFAULT '{}';

-- The stages of a rollout that has more than one. members is a JSON array with the node IDs of each
-- stage.
CREATE TABLE edge.rollout_stages (
    rollout edge.bytewise PRIMARY KEY REFERENCES edge.rollout (id) ON DELETE CASCADE,
    members text NOT NULL,
    started integer NOT NULL CHECK (started >= 1)
);

CREATE TABLE edge.node_label (
    node  edge.bytewise NOT NULL REFERENCES edge.node (id) ON DELETE CASCADE,
    name  edge.bytewise NOT NULL,
    value text NOT NULL,
    PRIMARY KEY (node, name)
);

-- Rollout outcomes that the webhook has not yet accepted.
CREATE TABLE edge.rollout_event (
    id       edge.bytewise PRIMARY KEY,
    event    text NOT NULL,
    attempts integer NOT NULL,
    due_at   timestamptz NOT NULL
);
