-- +goose Up

-- Managed state: the newest version of each item that nodes receive beside the snapshot. Rows outlive
-- their zone, because a rollback can publish it again.
CREATE TABLE edge.managed_record (
    kind     edge.bytewise NOT NULL,
    zone     edge.bytewise NOT NULL,
    name     edge.bytewise NOT NULL,
    epoch    bigint NOT NULL,
    sequence bigint NOT NULL UNIQUE,
    expires  timestamptz NOT NULL,
    value    text NOT NULL,
    PRIMARY KEY (kind, zone, name)
);

-- The newest sequence number in managed_record.
CREATE TABLE edge.managed_head (
    one      integer PRIMARY KEY CHECK (one = 1),
    sequence bigint NOT NULL
);
INSERT INTO edge.managed_head VALUES (1, 0);
CREATE TRIGGER managed_head_tell AFTER UPDATE ON edge.managed_head FOR EACH STATEMENT EXECUTE FUNCTION edge.tell();

CREATE TABLE edge.issuer_lease (
    one     integer PRIMARY KEY CHECK (one = 1),
    holder  text NOT NULL,
    expires timestamptz
);
INSERT INTO edge.issuer_lease VALUES (1, '', NULL);

-- The order, renewal schedule and last error of each managed host. state is a JSON object.
CREATE TABLE edge.managed_host (
    zone      edge.bytewise NOT NULL,
    name      edge.bytewise NOT NULL,
    workspace edge.bytewise NOT NULL,
    requested integer NOT NULL DEFAULT 0,
    state     text NOT NULL,
    PRIMARY KEY (zone, name)
);
CREATE INDEX managed_host_workspace ON edge.managed_host (workspace);
CREATE INDEX managed_host_requested ON edge.managed_host (requested) WHERE requested = 1;

-- The challenges that each node serves, as a JSON array of sequence numbers.
CREATE TABLE edge.node_challenges (
    node      edge.bytewise PRIMARY KEY REFERENCES edge.node (id) ON DELETE CASCADE,
    sequences text NOT NULL
);
