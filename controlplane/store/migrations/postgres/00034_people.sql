-- +goose Up

-- A personal session began with a person's sign-in link or a passkey. Such a link has an issuer, and
-- names a workspace if an admin issued it. A user has one such link at most.
ALTER TABLE edge.session ADD COLUMN personal boolean NOT NULL DEFAULT false;
ALTER TABLE edge.session ADD COLUMN issuer_id edge.bytewise REFERENCES edge.app_user (id) ON DELETE CASCADE;
CREATE INDEX session_issuer ON edge.session (issuer_id);

-- A user is confined if an admin issued the last link that they used. Their personal sessions then
-- have no operator rights, and only the roles that are unlocked.
ALTER TABLE edge.app_user ADD COLUMN confined boolean NOT NULL DEFAULT false;
ALTER TABLE edge.membership ADD COLUMN unlocked boolean NOT NULL DEFAULT false;

-- The hash of the code with which a confined user accepts the invitation.
ALTER TABLE edge.invitation ADD COLUMN code bytea;

-- A WebAuthn credential, of which each user has a limited number. used_at is the time of the last
-- challenge that it answered.
CREATE TABLE edge.passkey (
    id         edge.bytewise PRIMARY KEY,
    user_id    edge.bytewise NOT NULL REFERENCES edge.app_user (id) ON DELETE CASCADE,
    name       text NOT NULL,
    host       text NOT NULL,
    credential text NOT NULL,
    created_at timestamptz NOT NULL,
    used_at    timestamptz
);
CREATE INDEX passkey_user ON edge.passkey (user_id);

-- The key that authenticates WebAuthn challenges. The first challenge creates it.
CREATE TABLE edge.challenge_key (
    one    integer PRIMARY KEY CHECK (one = 1),
    secret bytea NOT NULL
);

-- A zone's traffic in the step of so many minutes that begins at a minute of Unix time, as JSON.
-- Steps are deleted after a day or a week.
CREATE TABLE edge.traffic_step (
    zone_id edge.bytewise NOT NULL,
    minutes bigint NOT NULL,
    minute  bigint NOT NULL,
    summary text NOT NULL,
    PRIMARY KEY (zone_id, minutes, minute)
);
CREATE INDEX traffic_step_minute ON edge.traffic_step (minutes, minute);

-- The first minute of edge.traffic that the steps do not include.
CREATE TABLE edge.traffic_mark (
    one    integer PRIMARY KEY CHECK (one = 1),
    minute bigint NOT NULL
);
INSERT INTO edge.traffic_mark (one, minute) VALUES (1, 0);
