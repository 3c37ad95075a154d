-- +goose Up

-- The signed versions that the history lacks. Nodes keep one until something is published in dropped_in,
-- an epoch that only an operator can start.
CREATE TABLE lost_version (
    epoch        INTEGER NOT NULL,
    generation   INTEGER NOT NULL,
    content_hash TEXT NOT NULL,
    signed       TEXT NOT NULL,
    dropped_in   INTEGER NOT NULL,
    seen_at      INTEGER NOT NULL,
    PRIMARY KEY (epoch, generation, content_hash)
) STRICT;

-- One row for each restore, with the newest activation of its backup.
CREATE TABLE restore_point (
    noticed_at INTEGER PRIMARY KEY,
    epoch      INTEGER NOT NULL,
    generation INTEGER NOT NULL
) STRICT;

-- The newest activation that retention may have deleted. Earlier releases did not record that.
ALTER TABLE database_copy ADD COLUMN expired_epoch INTEGER NOT NULL DEFAULT 0;
ALTER TABLE database_copy ADD COLUMN expired_generation INTEGER NOT NULL DEFAULT 0;
UPDATE database_copy SET expired_epoch = (SELECT coalesce(max(epoch), 0) FROM activation),
    expired_generation = (SELECT generation FROM platform);

-- The nodes that poll a restored database with a token that it lacks, by the token's hash.
CREATE TABLE unknown_node (
    hash     BLOB PRIMARY KEY,
    address  TEXT NOT NULL,
    version  INTEGER NOT NULL,
    rejoined INTEGER NOT NULL,
    seen_at  INTEGER NOT NULL
) STRICT;
