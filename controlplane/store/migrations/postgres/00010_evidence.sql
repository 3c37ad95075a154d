-- +goose Up

-- A rollout or preview for which nodes send evidence. terms and results are JSON objects. preview is
-- the signed change, or empty for a rollout.
CREATE TABLE edge.observation (
    id         edge.bytewise PRIMARY KEY,
    created_at timestamptz NOT NULL,
    open       boolean NOT NULL DEFAULT TRUE,
    terms      text NOT NULL,
    results    text NOT NULL DEFAULT '{}',
    preview    text NOT NULL
);
CREATE INDEX observation_open ON edge.observation (open, created_at);

-- The latest report of each node, as a JSON object, while the observation is open.
CREATE TABLE edge.observation_report (
    observation edge.bytewise NOT NULL REFERENCES edge.observation (id) ON DELETE CASCADE,
    node        edge.bytewise NOT NULL,
    at          timestamptz NOT NULL,
    evidence    text NOT NULL,
    PRIMARY KEY (observation, node)
);
