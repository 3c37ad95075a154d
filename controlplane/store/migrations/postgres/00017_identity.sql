-- +goose Up

-- The last revision of a deleted zone. A new zone of that name continues from it, so that no ETag
-- is used twice. For earlier deletions, the length of the audit log is an upper limit.
ALTER TABLE edge.deleted_zone ADD COLUMN revision bigint NOT NULL DEFAULT 0;

UPDATE edge.deleted_zone SET revision = (SELECT coalesce(max(position), 0) FROM edge.audit);

-- The IDs of recently changed and deleted records, by their old value, for a discard to reuse.
CREATE TABLE edge.former_record (
    zone_id     edge.bytewise NOT NULL REFERENCES edge.zone (id) ON DELETE CASCADE,
    name        edge.bytewise NOT NULL,
    type        integer NOT NULL,
    content_key edge.bytewise NOT NULL,
    id          edge.bytewise NOT NULL,
    revision    bigint NOT NULL, -- of the zone, after the edit
    PRIMARY KEY (zone_id, name, type, content_key)
);

CREATE INDEX former_record_oldest ON edge.former_record (zone_id, revision);

-- Requests that created something under an idempotency key. id and request are keyed hashes.
CREATE TABLE edge.request_key (
    id       bytea PRIMARY KEY,
    user_id  edge.bytewise NOT NULL,
    request  bytea NOT NULL,
    response bytea, -- encrypted; NULL until the request has finished
    at       timestamptz NOT NULL
);

CREATE INDEX request_key_oldest ON edge.request_key (at);
CREATE INDEX request_key_user ON edge.request_key (user_id, at);

CREATE INDEX zone_source_version ON edge.zone_source (version);

-- Recent rollbacks and reverts that left no zone_attempt, as in the first release. Migrate marks
-- their zones and deletes these rows.
CREATE TABLE edge.unmarked_rollback (
    epoch      bigint NOT NULL,
    generation bigint NOT NULL,
    version    bigint NOT NULL,
    undone     bigint NOT NULL,
    PRIMARY KEY (epoch, generation)
);

INSERT INTO edge.unmarked_rollback (epoch, generation, version, undone)
SELECT epoch, generation, version, undone FROM (
    SELECT epoch, generation, version, CASE kind
        WHEN 'reverted' THEN (SELECT r.version FROM edge.rollout r WHERE r.epoch = a.epoch AND r.generation < a.generation
            ORDER BY r.generation DESC LIMIT 1)
        ELSE lag(version) OVER (ORDER BY epoch, generation) END AS undone
    FROM edge.activation a) steps
WHERE undone > version AND undone NOT IN (SELECT version FROM edge.zone_attempt)
ORDER BY epoch DESC, generation DESC LIMIT 100;
