-- +goose Up

-- issued_by is the actor of the token's audit entry. Both are NULL if unknown.
ALTER TABLE edge.token ADD COLUMN issued_by text;
ALTER TABLE edge.token ADD COLUMN last_used_at timestamptz;

UPDATE edge.token SET issued_by = a.actor FROM edge.audit a WHERE a.action = 'token.create' AND a.target = token.id;
