-- +goose Up

-- issued_by is the actor of the token's audit entry. Both are NULL if unknown.
ALTER TABLE token ADD COLUMN issued_by TEXT;
ALTER TABLE token ADD COLUMN last_used_at INTEGER;

UPDATE token SET issued_by = a.actor FROM audit a WHERE a.action = 'token.create' AND a.target = token.id;
