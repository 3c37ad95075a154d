-- +goose Up

-- Managed state: the newest version of each item that nodes receive beside the snapshot. Rows outlive
-- their zone, because a rollback can publish it again.
CREATE TABLE managed_record (
    kind     TEXT NOT NULL,
    zone     TEXT NOT NULL,
    name     TEXT NOT NULL,
    epoch    INTEGER NOT NULL,
    sequence INTEGER NOT NULL UNIQUE,
    expires  INTEGER NOT NULL,
    value    TEXT NOT NULL,
    PRIMARY KEY (kind, zone, name)
) STRICT;

-- The newest sequence number in managed_record.
CREATE TABLE managed_head (
    one      INTEGER PRIMARY KEY CHECK (one = 1),
    sequence INTEGER NOT NULL
) STRICT;
INSERT INTO managed_head VALUES (1, 0);

CREATE TABLE issuer_lease (
    one     INTEGER PRIMARY KEY CHECK (one = 1),
    holder  TEXT NOT NULL,
    expires INTEGER
) STRICT;
INSERT INTO issuer_lease VALUES (1, '', NULL);

-- The order, renewal schedule and last error of each managed host. state is a JSON object.
CREATE TABLE managed_host (
    zone      TEXT NOT NULL,
    name      TEXT NOT NULL,
    workspace TEXT NOT NULL,
    requested INTEGER NOT NULL DEFAULT 0,
    state     TEXT NOT NULL,
    PRIMARY KEY (zone, name)
) STRICT;
CREATE INDEX managed_host_workspace ON managed_host (workspace);
CREATE INDEX managed_host_requested ON managed_host (requested) WHERE requested = 1;

-- The challenges that each node serves, as a JSON array of sequence numbers.
CREATE TABLE node_challenges (
    node      TEXT PRIMARY KEY REFERENCES node (id) ON DELETE CASCADE,
    sequences TEXT NOT NULL
) STRICT;
