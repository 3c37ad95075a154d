-- +goose Up

-- An admin's offer of a role that the user has not accepted. A user without any other access is a
-- member at once, and the row stays beside the membership.
CREATE TABLE invitation (
    user_id      TEXT NOT NULL REFERENCES app_user (id) ON DELETE CASCADE,
    workspace_id TEXT NOT NULL REFERENCES workspace (id) ON DELETE CASCADE,
    role         TEXT NOT NULL,
    invited_by   TEXT NOT NULL,
    invited_at   INTEGER NOT NULL,
    PRIMARY KEY (user_id, workspace_id)
) STRICT;
CREATE INDEX invitation_workspace ON invitation (workspace_id);

-- Whether the provider has verified the user's address. NULL if unknown.
ALTER TABLE user_identity ADD COLUMN email_verified INTEGER;

-- The admins behind a delegated token: the one who issued it, and the first in a chain of such
-- tokens. NULL if unknown.
ALTER TABLE token ADD COLUMN issuer TEXT;
ALTER TABLE token ADD COLUMN first_issuer TEXT;

UPDATE token SET issuer = issued_by
WHERE delegated AND issued_by <> (SELECT email FROM app_user u WHERE u.id = token.user_id);
