-- +goose Up

-- Fingerprints of the values that were undone. A saved item that has one of them is not a draft.
ALTER TABLE edge.zone_attempt ADD COLUMN item_values bytea;

-- The version in which the key wrote the set, or 0 once that write has been reverted. Existing rows
-- count as the newest writes. deleted_at is set if the key deleted the set.
ALTER TABLE edge.record_writer ADD COLUMN version bigint NOT NULL DEFAULT 0;
ALTER TABLE edge.record_writer ADD COLUMN deleted_at timestamptz;

UPDATE edge.record_writer SET version = (SELECT coalesce(max(version), 0) + 1 FROM edge.snapshot);

CREATE INDEX record_writer_deleted ON edge.record_writer (deleted_at) WHERE deleted_at IS NOT NULL;

-- Only dynamic updates changed the zone in this version.
ALTER TABLE edge.zone_version ADD COLUMN dynamic boolean NOT NULL DEFAULT false;

-- A later change of the same items was published, so this one must not be.
ALTER TABLE edge.change ADD COLUMN overtaken boolean NOT NULL DEFAULT false;

CREATE INDEX change_person ON edge.change (user_id, position) WHERE operator OR by_admin;

CREATE INDEX activation_rollback ON edge.activation (epoch, generation) WHERE kind = 'rollback';

-- Each operator's last request that published without a change, such as an apply of all zones.
CREATE TABLE edge.last_publication (
    actor        edge.bytewise PRIMARY KEY,
    epoch        bigint NOT NULL,
    generation   bigint NOT NULL,
    from_version bigint NOT NULL,
    to_version   bigint NOT NULL,
    is_rollback  boolean NOT NULL,
    rollout      text NOT NULL,
    at           timestamptz NOT NULL
);
