-- +goose Up

-- The cluster setting retention in seconds, or 0 for off, and the start of the last run. An upgrade
-- must delete nothing, so only a new installation gets the default.
CREATE TABLE edge.retention (
    one     integer PRIMARY KEY CHECK (one = 1),
    seconds bigint NOT NULL CHECK (seconds >= 0),
    ran_at  timestamptz
);

INSERT INTO edge.retention (one, seconds)
SELECT 1, CASE WHEN EXISTS (SELECT 1 FROM edge.app_user) OR EXISTS (SELECT 1 FROM edge.snapshot) THEN 0 ELSE 30 * 86400 END;

-- The size of the database in each recent hour of Unix time.
CREATE TABLE edge.size_sample (
    hour  bigint PRIMARY KEY,
    at    timestamptz NOT NULL,
    bytes bigint NOT NULL
);

-- The order in which payloads were written. Pruning finds by it the chunks that have come into use
-- while it ran. NULL for the payloads of earlier releases.
ALTER TABLE edge.snapshot ADD COLUMN written bigint;

CREATE INDEX snapshot_written ON edge.snapshot (written) WHERE written IS NOT NULL;

-- Retention deletes the activations of pruned versions.
DROP TRIGGER activation_append_only ON edge.activation;

CREATE TRIGGER activation_append_only BEFORE UPDATE OR TRUNCATE ON edge.activation FOR EACH STATEMENT
EXECUTE FUNCTION edge.refuse('append-only');

CREATE FUNCTION edge.is_pruned(bigint) RETURNS boolean LANGUAGE sql STABLE
AS 'SELECT pruned_at IS NOT NULL FROM edge.snapshot WHERE version = $1';

CREATE TRIGGER activation_no_delete BEFORE DELETE ON edge.activation FOR EACH ROW
WHEN (NOT edge.is_pruned(OLD.version)) EXECUTE FUNCTION edge.refuse('append-only');
