-- +goose Up

-- The restrictions of a token. scope is JSON, or NULL if the token has all the rights of its user.
ALTER TABLE token ADD COLUMN scope TEXT;
ALTER TABLE token ADD COLUMN granted_by TEXT REFERENCES app_user (id) ON DELETE SET NULL;
ALTER TABLE token ADD COLUMN parent_id TEXT;
ALTER TABLE token ADD COLUMN delegated INTEGER NOT NULL DEFAULT 0 CHECK (delegated IN (0, 1));

CREATE INDEX token_granted_by ON token (granted_by);
CREATE INDEX token_parent ON token (parent_id);

-- The number of zones that a workspace may have, or 0 for no limit.
ALTER TABLE plan ADD COLUMN zones INTEGER NOT NULL DEFAULT 0 CHECK (zones >= 0);

-- A node is duplicated if a process reports again after another one replaced it.
ALTER TABLE node ADD COLUMN previous_boot text NOT NULL DEFAULT '';
ALTER TABLE node ADD COLUMN duplicated INTEGER NOT NULL DEFAULT 0 CHECK (duplicated IN (0, 1));

-- The target of an entry about a zone starts with the zone's name.
CREATE INDEX audit_zone ON audit (substr(target, 1, instr(target || ' ', ' ') - 1), at);
