-- +goose Up

-- The signed versions that the history lacks. Nodes keep one until something is published in dropped_in,
-- an epoch that only an operator can start.
CREATE TABLE edge.lost_version (
    epoch        bigint NOT NULL,
    generation   bigint NOT NULL,
    content_hash text NOT NULL,
    signed       text NOT NULL,
    dropped_in   bigint NOT NULL,
    seen_at      timestamptz NOT NULL,
    PRIMARY KEY (epoch, generation, content_hash)
);

-- One row for each restore, with the newest activation of its backup.
CREATE TABLE edge.restore_point (
    noticed_at timestamptz PRIMARY KEY,
    epoch      bigint NOT NULL,
    generation bigint NOT NULL
);

-- The newest activation that retention may have deleted. Earlier releases did not record that.
ALTER TABLE edge.database_copy ADD COLUMN expired_epoch bigint NOT NULL DEFAULT 0;
ALTER TABLE edge.database_copy ADD COLUMN expired_generation bigint NOT NULL DEFAULT 0;
UPDATE edge.database_copy SET expired_epoch = (SELECT coalesce(max(epoch), 0) FROM edge.activation),
    expired_generation = (SELECT generation FROM edge.platform);

-- The nodes that poll a restored database with a token that it lacks, by the token's hash.
CREATE TABLE edge.unknown_node (
    hash     bytea PRIMARY KEY,
    address  text NOT NULL,
    version  bigint NOT NULL,
    rejoined boolean NOT NULL,
    seen_at  timestamptz NOT NULL
);
