-- +goose Up

-- The restrictions of a token. scope is JSON, or NULL if the token has all the rights of its user.
ALTER TABLE edge.token ADD COLUMN scope edge.bytewise;
ALTER TABLE edge.token ADD COLUMN granted_by edge.bytewise REFERENCES edge.app_user (id) ON DELETE SET NULL;
ALTER TABLE edge.token ADD COLUMN parent_id edge.bytewise;
ALTER TABLE edge.token ADD COLUMN delegated boolean NOT NULL DEFAULT false;

CREATE INDEX token_granted_by ON edge.token (granted_by);
CREATE INDEX token_parent ON edge.token (parent_id);

-- The number of zones that a workspace may have, or 0 for no limit.
ALTER TABLE edge.plan ADD COLUMN zones bigint NOT NULL DEFAULT 0 CHECK (zones >= 0);

-- A node is duplicated if a process reports again after another one replaced it.
ALTER TABLE edge.node ADD COLUMN previous_boot text NOT NULL DEFAULT '';
ALTER TABLE edge.node ADD COLUMN duplicated boolean NOT NULL DEFAULT false;

-- The target of an entry about a zone starts with the zone's name.
CREATE INDEX audit_zone ON edge.audit (left(split_part(target, ' ', 1), 255), at);
