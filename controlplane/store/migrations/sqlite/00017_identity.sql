-- +goose Up

-- The last revision of a deleted zone. A new zone of that name continues from it, so that no ETag
-- is used twice. For earlier deletions, the length of the audit log is an upper limit.
ALTER TABLE deleted_zone ADD COLUMN revision INTEGER NOT NULL DEFAULT 0;

UPDATE deleted_zone SET revision = (SELECT coalesce(max(position), 0) FROM audit);

-- The IDs of recently changed and deleted records, by their old value, for a discard to reuse.
CREATE TABLE former_record (
    zone_id     TEXT NOT NULL REFERENCES zone (id) ON DELETE CASCADE,
    name        TEXT NOT NULL,
    type        INTEGER NOT NULL,
    content_key TEXT NOT NULL,
    id          TEXT NOT NULL,
    revision    INTEGER NOT NULL, -- of the zone, after the edit
    PRIMARY KEY (zone_id, name, type, content_key)
) STRICT;

CREATE INDEX former_record_oldest ON former_record (zone_id, revision);

-- Requests that created something under an idempotency key. id and request are keyed hashes.
CREATE TABLE request_key (
    id       BLOB PRIMARY KEY,
    user_id  TEXT NOT NULL,
    request  BLOB NOT NULL,
    response BLOB, -- encrypted; NULL until the request has finished
    at       INTEGER NOT NULL
) STRICT;

CREATE INDEX request_key_oldest ON request_key (at);
CREATE INDEX request_key_user ON request_key (user_id, at);

CREATE INDEX zone_source_version ON zone_source (version);

-- Recent rollbacks and reverts that left no zone_attempt, as in the first release. Migrate marks
-- their zones and deletes these rows.
CREATE TABLE unmarked_rollback (
    epoch      INTEGER NOT NULL,
    generation INTEGER NOT NULL,
    version    INTEGER NOT NULL,
    undone     INTEGER NOT NULL,
    PRIMARY KEY (epoch, generation)
) STRICT;

INSERT INTO unmarked_rollback (epoch, generation, version, undone)
SELECT epoch, generation, version, undone FROM (
    SELECT epoch, generation, version, CASE kind
        WHEN 'reverted' THEN (SELECT r.version FROM rollout r WHERE r.epoch = a.epoch AND r.generation < a.generation
            ORDER BY r.generation DESC LIMIT 1)
        ELSE lag(version) OVER (ORDER BY epoch, generation) END AS undone
    FROM activation a) steps
WHERE undone > version AND undone NOT IN (SELECT version FROM zone_attempt)
ORDER BY epoch DESC, generation DESC LIMIT 100;
