-- +goose Up

-- Where a token, a link or a login came from. parent is the token or login that issued it, if any. A
-- link and the login that it starts share a row. Rows outlive what they describe, so that a chain can
-- be followed through a credential that has ended. See model.Origin.
CREATE TABLE edge.credential_origin (
    id        edge.bytewise PRIMARY KEY,
    user_id   edge.bytewise NOT NULL,
    email     edge.bytewise NOT NULL,
    parent    edge.bytewise NOT NULL,
    issuer    edge.bytewise NOT NULL,
    issuers   text NOT NULL,
    operators text NOT NULL
);
CREATE INDEX credential_origin_parent ON edge.credential_origin (parent);

-- The passkeys and personal sessions that follow from one link. A login opens the workspaces in
-- login_workspace, or all that its user may. workspace_id is the one that it opened last.
CREATE TABLE edge.login (
    id           edge.bytewise PRIMARY KEY,
    user_id      edge.bytewise NOT NULL REFERENCES edge.app_user (id) ON DELETE CASCADE,
    everywhere   boolean NOT NULL,
    workspace_id edge.bytewise NOT NULL DEFAULT ''
);
CREATE INDEX login_user ON edge.login (user_id);

CREATE TABLE edge.login_workspace (
    login_id     edge.bytewise NOT NULL REFERENCES edge.login (id) ON DELETE CASCADE,
    user_id      edge.bytewise NOT NULL,
    workspace_id edge.bytewise NOT NULL,
    PRIMARY KEY (login_id, workspace_id),
    FOREIGN KEY (user_id, workspace_id) REFERENCES edge.membership (user_id, workspace_id) ON DELETE CASCADE
);
CREATE INDEX login_workspace_member ON edge.login_workspace (user_id, workspace_id);

-- via is the purpose of a link, or how a session or a passkey came about. See access.Via.
ALTER TABLE edge.session ADD COLUMN login_id edge.bytewise REFERENCES edge.login (id) ON DELETE CASCADE;
ALTER TABLE edge.session ADD COLUMN origin_id edge.bytewise NOT NULL DEFAULT '';
ALTER TABLE edge.session ADD COLUMN via text NOT NULL DEFAULT '';
ALTER TABLE edge.session ADD COLUMN address text NOT NULL DEFAULT '';
ALTER TABLE edge.session ADD COLUMN created_at timestamptz;
CREATE INDEX session_login ON edge.session (login_id);
ALTER TABLE edge.passkey ADD COLUMN login_id edge.bytewise REFERENCES edge.login (id) ON DELETE CASCADE;
ALTER TABLE edge.passkey ADD COLUMN via text NOT NULL DEFAULT '';
ALTER TABLE edge.passkey ADD COLUMN address text NOT NULL DEFAULT '';
CREATE INDEX passkey_login ON edge.passkey (login_id);

-- The last sign-in with a link, a passkey or an identity provider.
ALTER TABLE edge.app_user ADD COLUMN signed_in_at timestamptz;
UPDATE edge.app_user SET signed_in_at = (SELECT max(coalesce(used_at, created_at)) FROM edge.passkey WHERE user_id = app_user.id);

ALTER TABLE edge.workspace ADD COLUMN require_review boolean NOT NULL DEFAULT false;
CREATE INDEX workspace_review ON edge.workspace (id) WHERE require_review;
ALTER TABLE edge.token ADD COLUMN review_exempt boolean NOT NULL DEFAULT false;

-- An account had at most one login, which takes the account's ID.
INSERT INTO edge.login (id, user_id, everywhere)
SELECT id, id, NOT confined FROM edge.app_user
WHERE id IN (SELECT user_id FROM edge.passkey UNION SELECT user_id FROM edge.session WHERE personal AND NOT link);

INSERT INTO edge.login_workspace (login_id, user_id, workspace_id)
SELECT l.id, l.user_id, m.workspace_id FROM edge.login l JOIN edge.membership m ON m.user_id = l.user_id
WHERE m.unlocked AND NOT l.everywhere;

UPDATE edge.passkey SET login_id = user_id;
UPDATE edge.session SET login_id = user_id WHERE personal AND NOT link;
UPDATE edge.session SET via = 'token' WHERE token_id IS NOT NULL;
UPDATE edge.session SET via = 'oidc' WHERE token_id IS NULL AND NOT personal;
UPDATE edge.session SET via = 'recovery', origin_id = 'link ' || user_id WHERE personal AND link;

-- These passkeys open nothing, and must not work again when their address is added again.
DELETE FROM edge.login
WHERE id NOT IN (SELECT login_id FROM edge.login_workspace)
    AND NOT (everywhere AND user_id IN (SELECT user_id FROM edge.membership UNION SELECT id FROM edge.app_user WHERE operator));

-- Whoever has used an admin's link has accepted that workspace's invitation.
DELETE FROM edge.invitation WHERE (user_id, workspace_id) IN (SELECT user_id, workspace_id FROM edge.membership WHERE unlocked);

-- The audit log has the issuer of the last link that each user has used.
WITH used AS MATERIALIZED (
    SELECT target, max(position) AS position FROM edge.audit
    WHERE action = 'session.create' AND detail LIKE '%"sign-in link"%' GROUP BY target
), issued AS MATERIALIZED (
    SELECT a.target, max(a.position) AS position FROM edge.audit a JOIN used ON used.target = a.target
    WHERE a.action = 'user.link' AND a.position < used.position GROUP BY a.target
)
INSERT INTO edge.credential_origin (id, user_id, email, parent, issuer, issuers, operators)
SELECT l.id, u.id, u.email, '', split_part(a.actor, ' ', 1), '', ''
FROM edge.login l JOIN edge.app_user u ON u.id = l.user_id JOIN issued ON issued.target = u.email
JOIN edge.audit a ON a.position = issued.position;

INSERT INTO edge.credential_origin (id, user_id, email, parent, issuer, issuers, operators)
SELECT s.origin_id, u.id, u.email, '', i.email, '', ''
FROM edge.session s JOIN edge.app_user u ON u.id = s.user_id JOIN edge.app_user i ON i.id = s.issuer_id
WHERE s.personal AND s.link;

-- Only an operator can have issued a token for someone else that is not delegated.
WITH known AS (
    SELECT t.id, t.user_id, u.email, t.parent_id, t.delegated, split_part(coalesce(t.issued_by, ''), ' ', 1) AS creator,
        trim(coalesce(nullif(t.issuer, u.email), '') || ' ' || coalesce(t.first_issuer, '')) AS admins
    FROM edge.token t JOIN edge.app_user u ON u.id = t.user_id
)
INSERT INTO edge.credential_origin (id, user_id, email, parent, issuer, issuers, operators)
SELECT id, user_id, email, coalesce(parent_id, CASE WHEN creator = email THEN user_id ELSE '' END), creator, admins,
    CASE WHEN NOT delegated AND creator NOT IN (email, 'system') THEN creator ELSE '' END
FROM known;

ALTER TABLE edge.app_user DROP COLUMN confined;
ALTER TABLE edge.membership DROP COLUMN unlocked;
