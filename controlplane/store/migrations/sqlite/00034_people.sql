-- +goose Up

-- A personal session began with a person's sign-in link or a passkey. Such a link has an issuer, and
-- names a workspace if an admin issued it. A user has one such link at most.
ALTER TABLE session ADD COLUMN personal INTEGER NOT NULL DEFAULT 0;
ALTER TABLE session ADD COLUMN issuer_id TEXT REFERENCES app_user (id) ON DELETE CASCADE;
CREATE INDEX session_issuer ON session (issuer_id);

-- A user is confined if an admin issued the last link that they used. Their personal sessions then
-- have no operator rights, and only the roles that are unlocked.
ALTER TABLE app_user ADD COLUMN confined INTEGER NOT NULL DEFAULT 0;
ALTER TABLE membership ADD COLUMN unlocked INTEGER NOT NULL DEFAULT 0;

-- The hash of the code with which a confined user accepts the invitation.
ALTER TABLE invitation ADD COLUMN code BLOB;

-- A WebAuthn credential, of which each user has a limited number. used_at is the time of the last
-- challenge that it answered.
CREATE TABLE passkey (
    id         TEXT PRIMARY KEY,
    user_id    TEXT NOT NULL REFERENCES app_user (id) ON DELETE CASCADE,
    name       TEXT NOT NULL,
    host       TEXT NOT NULL,
    credential TEXT NOT NULL,
    created_at INTEGER NOT NULL,
    used_at    INTEGER
) STRICT;
CREATE INDEX passkey_user ON passkey (user_id);

-- The key that authenticates WebAuthn challenges. The first challenge creates it.
CREATE TABLE challenge_key (
    one    INTEGER PRIMARY KEY CHECK (one = 1),
    secret BLOB NOT NULL
) STRICT;

-- A zone's traffic in the step of so many minutes that begins at a minute of Unix time, as JSON.
-- Steps are deleted after a day or a week.
CREATE TABLE traffic_step (
    zone_id TEXT NOT NULL,
    minutes INTEGER NOT NULL,
    minute  INTEGER NOT NULL,
    summary TEXT NOT NULL,
    PRIMARY KEY (zone_id, minutes, minute)
) STRICT;
CREATE INDEX traffic_step_minute ON traffic_step (minutes, minute);

-- The first minute of traffic that the steps do not include.
CREATE TABLE traffic_mark (
    one    INTEGER PRIMARY KEY CHECK (one = 1),
    minute INTEGER NOT NULL
) STRICT;
INSERT INTO traffic_mark (one, minute) VALUES (1, 0);
