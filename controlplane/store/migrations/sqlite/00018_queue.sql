-- +goose Up

-- The publishing queue, and its finished changes.
CREATE TABLE change (
    position    INTEGER PRIMARY KEY,
    id          TEXT NOT NULL UNIQUE,
    workspace   TEXT NOT NULL, -- empty if the zones belong to several
    zone_id     TEXT NOT NULL, -- empty unless there is exactly one zone
    user_id     TEXT NOT NULL,
    token_id    TEXT NOT NULL,
    operator    INTEGER NOT NULL,
    urgent      INTEGER NOT NULL,
    key         TEXT,
    digest      BLOB NOT NULL,
    created_at  INTEGER NOT NULL,
    request     TEXT NOT NULL,
    state       TEXT NOT NULL CHECK (state IN ('queued', 'on_trial', 'published', 'reverted', 'failed', 'cancelled')),
    updated_at  INTEGER NOT NULL,
    version     INTEGER NOT NULL DEFAULT 0,
    epoch       INTEGER NOT NULL DEFAULT 0,
    generation  INTEGER NOT NULL DEFAULT 0,
    rollout     TEXT NOT NULL DEFAULT '',
    interrupted INTEGER NOT NULL DEFAULT 0,
    undone      INTEGER NOT NULL DEFAULT 0,
    retry       TEXT NOT NULL DEFAULT '{}',
    content     TEXT NOT NULL
) STRICT;

CREATE UNIQUE INDEX change_key ON change (user_id, key) WHERE key IS NOT NULL;
CREATE INDEX change_open ON change (position) WHERE state IN ('queued', 'on_trial');
CREATE INDEX change_workspace ON change (workspace, position);
CREATE INDEX change_zone ON change (zone_id, position);
CREATE INDEX change_token ON change (token_id, created_at);
CREATE INDEX change_version ON change (version);

-- Which process builds the next version, and whether publishing is frozen.
CREATE TABLE queue (
    one    INTEGER PRIMARY KEY CHECK (one = 1),
    holder TEXT NOT NULL DEFAULT '',
    wanted TEXT NOT NULL DEFAULT '',
    beat   INTEGER NOT NULL DEFAULT 0,
    frozen TEXT NOT NULL DEFAULT '{}'
) STRICT;

INSERT INTO queue (one) VALUES (1);

-- When each workspace last had a turn, and how many rollouts in a row it has failed.
CREATE TABLE queue_standing (
    workspace TEXT PRIMARY KEY,
    turn      INTEGER NOT NULL DEFAULT 0,
    failures  INTEGER NOT NULL DEFAULT 0,
    failed_at INTEGER
) STRICT;

-- Who changed the zone and why, if the version has several authors or messages.
ALTER TABLE zone_version ADD COLUMN author TEXT;
ALTER TABLE zone_version ADD COLUMN message TEXT;

-- The versions that do not directly follow their parent.
CREATE INDEX snapshot_branch ON snapshot (version) WHERE parent_version < version - 1;
