-- +goose Up

-- Where a token, a link or a login came from. parent is the token or login that issued it, if any. A
-- link and the login that it starts share a row. Rows outlive what they describe, so that a chain can
-- be followed through a credential that has ended. See model.Origin.
CREATE TABLE credential_origin (
    id        TEXT PRIMARY KEY,
    user_id   TEXT NOT NULL,
    email     TEXT NOT NULL,
    parent    TEXT NOT NULL,
    issuer    TEXT NOT NULL,
    issuers   TEXT NOT NULL,
    operators TEXT NOT NULL
) STRICT;
CREATE INDEX credential_origin_parent ON credential_origin (parent);

-- The passkeys and personal sessions that follow from one link. A login opens the workspaces in
-- login_workspace, or all that its user may. workspace_id is the one that it opened last.
CREATE TABLE login (
    id           TEXT PRIMARY KEY,
    user_id      TEXT NOT NULL REFERENCES app_user (id) ON DELETE CASCADE,
    everywhere   INTEGER NOT NULL,
    workspace_id TEXT NOT NULL DEFAULT ''
) STRICT;
CREATE INDEX login_user ON login (user_id);

CREATE TABLE login_workspace (
    login_id     TEXT NOT NULL REFERENCES login (id) ON DELETE CASCADE,
    user_id      TEXT NOT NULL,
    workspace_id TEXT NOT NULL,
    PRIMARY KEY (login_id, workspace_id),
    FOREIGN KEY (user_id, workspace_id) REFERENCES membership (user_id, workspace_id) ON DELETE CASCADE
) STRICT;
CREATE INDEX login_workspace_member ON login_workspace (user_id, workspace_id);

-- via is the purpose of a link, or how a session or a passkey came about. See access.Via.
ALTER TABLE session ADD COLUMN login_id TEXT REFERENCES login (id) ON DELETE CASCADE;
ALTER TABLE session ADD COLUMN origin_id TEXT NOT NULL DEFAULT '';
ALTER TABLE session ADD COLUMN via TEXT NOT NULL DEFAULT '';
ALTER TABLE session ADD COLUMN address TEXT NOT NULL DEFAULT '';
ALTER TABLE session ADD COLUMN created_at INTEGER;
CREATE INDEX session_login ON session (login_id);
ALTER TABLE passkey ADD COLUMN login_id TEXT REFERENCES login (id) ON DELETE CASCADE;
ALTER TABLE passkey ADD COLUMN via TEXT NOT NULL DEFAULT '';
ALTER TABLE passkey ADD COLUMN address TEXT NOT NULL DEFAULT '';
CREATE INDEX passkey_login ON passkey (login_id);

-- The last sign-in with a link, a passkey or an identity provider.
ALTER TABLE app_user ADD COLUMN signed_in_at INTEGER;
UPDATE app_user SET signed_in_at = (SELECT max(coalesce(used_at, created_at)) FROM passkey WHERE user_id = app_user.id);

ALTER TABLE workspace ADD COLUMN require_review INTEGER NOT NULL DEFAULT 0;
CREATE INDEX workspace_review ON workspace (id) WHERE require_review;
ALTER TABLE token ADD COLUMN review_exempt INTEGER NOT NULL DEFAULT 0;

-- An account had at most one login, which takes the account's ID.
INSERT INTO login (id, user_id, everywhere)
SELECT id, id, NOT confined FROM app_user
WHERE id IN (SELECT user_id FROM passkey UNION SELECT user_id FROM session WHERE personal AND NOT link);

INSERT INTO login_workspace (login_id, user_id, workspace_id)
SELECT l.id, l.user_id, m.workspace_id FROM login l JOIN membership m ON m.user_id = l.user_id
WHERE m.unlocked AND NOT l.everywhere;

UPDATE passkey SET login_id = user_id;
UPDATE session SET login_id = user_id WHERE personal AND NOT link;
UPDATE session SET via = 'token' WHERE token_id IS NOT NULL;
UPDATE session SET via = 'oidc' WHERE token_id IS NULL AND NOT personal;
UPDATE session SET via = 'recovery', origin_id = 'link ' || user_id WHERE personal AND link;

-- These passkeys open nothing, and must not work again when their address is added again.
DELETE FROM login
WHERE id NOT IN (SELECT login_id FROM login_workspace)
    AND NOT (everywhere AND user_id IN (SELECT user_id FROM membership UNION SELECT id FROM app_user WHERE operator));

-- Whoever has used an admin's link has accepted that workspace's invitation.
DELETE FROM invitation WHERE (user_id, workspace_id) IN (SELECT user_id, workspace_id FROM membership WHERE unlocked);

-- The audit log has the issuer of the last link that each user has used.
WITH used AS MATERIALIZED (
    SELECT target, max(position) AS position FROM audit
    WHERE action = 'session.create' AND detail LIKE '%"sign-in link"%' GROUP BY target
), issued AS MATERIALIZED (
    SELECT a.target, max(a.position) AS position FROM audit a JOIN used ON used.target = a.target
    WHERE a.action = 'user.link' AND a.position < used.position GROUP BY a.target
)
INSERT INTO credential_origin (id, user_id, email, parent, issuer, issuers, operators)
SELECT l.id, u.id, u.email, '', substr(a.actor, 1, instr(a.actor || ' ', ' ') - 1), '', ''
FROM login l JOIN app_user u ON u.id = l.user_id JOIN issued ON issued.target = u.email
JOIN audit a ON a.position = issued.position;

INSERT INTO credential_origin (id, user_id, email, parent, issuer, issuers, operators)
SELECT s.origin_id, u.id, u.email, '', i.email, '', ''
FROM session s JOIN app_user u ON u.id = s.user_id JOIN app_user i ON i.id = s.issuer_id
WHERE s.personal AND s.link;

-- Only an operator can have issued a token for someone else that is not delegated.
WITH known AS (
    SELECT t.id, t.user_id, u.email, t.parent_id, t.delegated,
        coalesce(substr(t.issued_by, 1, instr(t.issued_by || ' ', ' ') - 1), '') AS creator,
        trim(coalesce(nullif(t.issuer, u.email), '') || ' ' || coalesce(t.first_issuer, '')) AS admins
    FROM token t JOIN app_user u ON u.id = t.user_id
)
INSERT INTO credential_origin (id, user_id, email, parent, issuer, issuers, operators)
SELECT id, user_id, email, coalesce(parent_id, CASE WHEN creator = email THEN user_id ELSE '' END), creator, admins,
    CASE WHEN NOT delegated AND creator NOT IN (email, 'system') THEN creator ELSE '' END
FROM known;

ALTER TABLE app_user DROP COLUMN confined;
ALTER TABLE membership DROP COLUMN unlocked;
