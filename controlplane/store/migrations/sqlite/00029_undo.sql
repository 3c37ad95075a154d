-- +goose Up

-- Fingerprints of the values that were undone. A saved item that has one of them is not a draft.
ALTER TABLE zone_attempt ADD COLUMN item_values BLOB;

-- The version in which the key wrote the set, or 0 once that write has been reverted. Existing rows
-- count as the newest writes. deleted_at is set if the key deleted the set.
ALTER TABLE record_writer ADD COLUMN version INTEGER NOT NULL DEFAULT 0;
ALTER TABLE record_writer ADD COLUMN deleted_at INTEGER;

UPDATE record_writer SET version = (SELECT coalesce(max(version), 0) + 1 FROM snapshot);

CREATE INDEX record_writer_deleted ON record_writer (deleted_at) WHERE deleted_at IS NOT NULL;

-- Only dynamic updates changed the zone in this version.
ALTER TABLE zone_version ADD COLUMN dynamic INTEGER NOT NULL DEFAULT 0;

-- A later change of the same items was published, so this one must not be.
ALTER TABLE change ADD COLUMN overtaken INTEGER NOT NULL DEFAULT 0;

CREATE INDEX change_person ON change (user_id, position) WHERE operator OR by_admin;

CREATE INDEX activation_rollback ON activation (epoch, generation) WHERE kind = 'rollback';

-- Each operator's last request that published without a change, such as an apply of all zones.
CREATE TABLE last_publication (
    actor        TEXT PRIMARY KEY,
    epoch        INTEGER NOT NULL,
    generation   INTEGER NOT NULL,
    from_version INTEGER NOT NULL,
    to_version   INTEGER NOT NULL,
    is_rollback  INTEGER NOT NULL,
    rollout      TEXT NOT NULL,
    at           INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
