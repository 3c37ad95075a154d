-- +goose Up

-- The cluster setting retention in seconds, or 0 for off, and the start of the last run. An upgrade
-- must delete nothing, so only a new installation gets the default.
CREATE TABLE retention (
    one     INTEGER PRIMARY KEY CHECK (one = 1),
    seconds INTEGER NOT NULL CHECK (seconds >= 0),
    ran_at  INTEGER
) STRICT;

INSERT INTO retention (one, seconds)
SELECT 1, CASE WHEN EXISTS (SELECT 1 FROM app_user) OR EXISTS (SELECT 1 FROM snapshot) THEN 0 ELSE 30 * 86400 END;

-- The size of the database in each recent hour of Unix time.
CREATE TABLE size_sample (
    hour  INTEGER PRIMARY KEY,
    at    INTEGER NOT NULL,
    bytes INTEGER NOT NULL
) STRICT;

-- The order in which payloads were written. Pruning finds by it the chunks that have come into use
-- while it ran. NULL for the payloads of earlier releases.
ALTER TABLE snapshot ADD COLUMN written INTEGER;

CREATE INDEX snapshot_written ON snapshot (written) WHERE written IS NOT NULL;

-- Retention deletes the activations of pruned versions.
DROP TRIGGER activation_no_delete;

-- +goose StatementBegin
CREATE TRIGGER activation_no_delete BEFORE DELETE ON activation
WHEN NOT EXISTS (SELECT 1 FROM snapshot WHERE version = OLD.version AND pruned_at IS NOT NULL)
BEGIN
    SELECT RAISE(ABORT, 'activation: append-only');
END;
-- +goose StatementEnd
