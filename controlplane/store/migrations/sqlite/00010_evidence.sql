-- +goose Up

-- A rollout or preview for which nodes send evidence. terms and results are JSON objects. preview is
-- the signed change, or empty for a rollout.
CREATE TABLE observation (
    id         TEXT PRIMARY KEY,
    created_at INTEGER NOT NULL,
    open       INTEGER NOT NULL DEFAULT TRUE,
    terms      TEXT NOT NULL,
    results    TEXT NOT NULL DEFAULT '{}',
    preview    TEXT NOT NULL
) STRICT;
CREATE INDEX observation_open ON observation (open, created_at);

-- The latest report of each node, as a JSON object, while the observation is open.
CREATE TABLE observation_report (
    observation TEXT NOT NULL REFERENCES observation (id) ON DELETE CASCADE,
    node        TEXT NOT NULL,
    at          INTEGER NOT NULL,
    evidence    TEXT NOT NULL,
    PRIMARY KEY (observation, node)
) STRICT;
