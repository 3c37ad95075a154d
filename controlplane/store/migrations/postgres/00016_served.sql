-- +goose Up

-- A verified copy of the version that nodes serve, if the history has lost or damaged it.
CREATE TABLE edge.served_copy (
    one            integer PRIMARY KEY CHECK (one = 1),
    epoch          bigint NOT NULL,
    generation     bigint NOT NULL,
    version        bigint NOT NULL,
    content_hash   text NOT NULL,
    key_id         text NOT NULL,
    payload_blake3 text NOT NULL,
    signature      text NOT NULL,
    activation     text NOT NULL,
    payload        bytea NOT NULL
);

-- The signed activation that the last recovery found to be lost.
ALTER TABLE edge.platform ADD COLUMN lost_activation text NOT NULL DEFAULT '';
