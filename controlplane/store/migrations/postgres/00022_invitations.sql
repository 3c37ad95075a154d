-- +goose Up

-- An admin's offer of a role that the user has not accepted. A user without any other access is a
-- member at once, and the row stays beside the membership.
CREATE TABLE edge.invitation (
    user_id      edge.bytewise NOT NULL REFERENCES edge.app_user (id) ON DELETE CASCADE,
    workspace_id edge.bytewise NOT NULL REFERENCES edge.workspace (id) ON DELETE CASCADE,
    role         text NOT NULL,
    invited_by   text NOT NULL,
    invited_at   timestamptz NOT NULL,
    PRIMARY KEY (user_id, workspace_id)
);
CREATE INDEX invitation_workspace ON edge.invitation (workspace_id);

-- Whether the provider has verified the user's address. NULL if unknown.
ALTER TABLE edge.user_identity ADD COLUMN email_verified boolean;

-- The admins behind a delegated token: the one who issued it, and the first in a chain of such
-- tokens. NULL if unknown.
ALTER TABLE edge.token ADD COLUMN issuer text;
ALTER TABLE edge.token ADD COLUMN first_issuer text;

UPDATE edge.token SET issuer = issued_by
WHERE delegated AND issued_by <> (SELECT email FROM edge.app_user u WHERE u.id = token.user_id);
