-- +goose Up

-- A console session, or a one-time link that starts one. A session has the rights of its token or,
-- after a sign-in with an identity provider, those of its user in its workspace.
CREATE TABLE session (
    hash         BLOB PRIMARY KEY,
    link         INTEGER NOT NULL,
    user_id      TEXT NOT NULL REFERENCES app_user (id) ON DELETE CASCADE,
    token_id     TEXT REFERENCES token (id) ON DELETE CASCADE,
    workspace_id TEXT REFERENCES workspace (id) ON DELETE CASCADE,
    expires_at   INTEGER NOT NULL
) STRICT;
CREATE INDEX session_user_id ON session (user_id);
CREATE INDEX session_token ON session (token_id);
CREATE INDEX session_workspace ON session (workspace_id);
CREATE INDEX session_expiry ON session (expires_at);

-- A user's account at an identity provider. grants is the JSON of the rights that its groups gave at
-- the last sign-in.
CREATE TABLE user_identity (
    issuer  TEXT NOT NULL,
    subject TEXT NOT NULL,
    user_id TEXT NOT NULL REFERENCES app_user (id) ON DELETE CASCADE,
    grants  TEXT NOT NULL,
    PRIMARY KEY (issuer, subject),
    UNIQUE (user_id, issuer)
) STRICT;

-- The traffic that nodes reported to one control plane process in one minute of Unix time, as JSON.
CREATE TABLE traffic (
    zone_id TEXT NOT NULL,
    minute  INTEGER NOT NULL,
    writer  TEXT NOT NULL,
    summary TEXT NOT NULL,
    PRIMARY KEY (zone_id, minute, writer)
) STRICT;
CREATE INDEX traffic_minute ON traffic (minute);
