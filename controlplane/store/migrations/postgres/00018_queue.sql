-- +goose Up

-- The publishing queue, and its finished changes.
CREATE TABLE edge.change (
    position    bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    id          edge.bytewise NOT NULL UNIQUE,
    workspace   edge.bytewise NOT NULL, -- empty if the zones belong to several
    zone_id     edge.bytewise NOT NULL, -- empty unless there is exactly one zone
    user_id     edge.bytewise NOT NULL,
    token_id    edge.bytewise NOT NULL,
    operator    boolean NOT NULL,
    urgent      boolean NOT NULL,
    key         edge.bytewise,
    digest      bytea NOT NULL,
    created_at  timestamptz NOT NULL,
    request     text NOT NULL,
    state       text NOT NULL CHECK (state IN ('queued', 'on_trial', 'published', 'reverted', 'failed', 'cancelled')),
    updated_at  timestamptz NOT NULL,
    version     bigint NOT NULL DEFAULT 0,
    epoch       bigint NOT NULL DEFAULT 0,
    generation  bigint NOT NULL DEFAULT 0,
    rollout     edge.bytewise NOT NULL DEFAULT '',
    interrupted boolean NOT NULL DEFAULT false,
    undone      boolean NOT NULL DEFAULT false,
    retry       text NOT NULL DEFAULT '{}',
    content     text NOT NULL
);

CREATE UNIQUE INDEX change_key ON edge.change (user_id, key) WHERE key IS NOT NULL;
CREATE INDEX change_open ON edge.change (position) WHERE state IN ('queued', 'on_trial');
CREATE INDEX change_workspace ON edge.change (workspace, position);
CREATE INDEX change_zone ON edge.change (zone_id, position);
CREATE INDEX change_token ON edge.change (token_id, created_at);
CREATE INDEX change_version ON edge.change (version);

-- Which process builds the next version, and whether publishing is frozen.
CREATE TABLE edge.queue (
    one    integer PRIMARY KEY CHECK (one = 1),
    holder text NOT NULL DEFAULT '',
    wanted text NOT NULL DEFAULT '',
    beat   bigint NOT NULL DEFAULT 0,
    frozen text NOT NULL DEFAULT '{}'
);

INSERT INTO edge.queue (one) VALUES (1);

-- When each workspace last had a turn, and how many rollouts in a row it has failed.
CREATE TABLE edge.queue_standing (
    workspace edge.bytewise PRIMARY KEY,
    turn      bigint NOT NULL DEFAULT 0,
    failures  integer NOT NULL DEFAULT 0,
    failed_at timestamptz
);

-- Who changed the zone and why, if the version has several authors or messages.
ALTER TABLE edge.zone_version ADD COLUMN author text;
ALTER TABLE edge.zone_version ADD COLUMN message text;

-- The versions that do not directly follow their parent.
CREATE INDEX snapshot_branch ON edge.snapshot (version) WHERE parent_version < version - 1;
