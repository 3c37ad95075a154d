-- +goose Up

-- A console session, or a one-time link that starts one. A session has the rights of its token or,
-- after a sign-in with an identity provider, those of its user in its workspace.
CREATE TABLE edge.session (
    hash         bytea PRIMARY KEY,
    link         boolean NOT NULL,
    user_id      edge.bytewise NOT NULL REFERENCES edge.app_user (id) ON DELETE CASCADE,
    token_id     edge.bytewise REFERENCES edge.token (id) ON DELETE CASCADE,
    workspace_id edge.bytewise REFERENCES edge.workspace (id) ON DELETE CASCADE,
    expires_at   timestamptz NOT NULL
);
CREATE INDEX session_user_id ON edge.session (user_id);
CREATE INDEX session_token ON edge.session (token_id);
CREATE INDEX session_workspace ON edge.session (workspace_id);
CREATE INDEX session_expiry ON edge.session (expires_at);

-- A user's account at an identity provider. grants is the JSON of the rights that its groups gave at
-- the last sign-in.
CREATE TABLE edge.user_identity (
    issuer  edge.bytewise NOT NULL,
    subject edge.bytewise NOT NULL,
    user_id edge.bytewise NOT NULL REFERENCES edge.app_user (id) ON DELETE CASCADE,
    grants  text NOT NULL,
    PRIMARY KEY (issuer, subject),
    UNIQUE (user_id, issuer)
);

-- The traffic that nodes reported to one control plane process in one minute of Unix time, as JSON.
CREATE TABLE edge.traffic (
    zone_id edge.bytewise NOT NULL,
    minute  bigint NOT NULL,
    writer  edge.bytewise NOT NULL,
    summary text NOT NULL,
    PRIMARY KEY (zone_id, minute, writer)
);
CREATE INDEX traffic_minute ON edge.traffic (minute);
