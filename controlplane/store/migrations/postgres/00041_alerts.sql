-- +goose Up

-- The runtime problems that the webhook has been told about, in one row. See alert.Ledger.
CREATE TABLE edge.alert_ledger (
    id       integer PRIMARY KEY CHECK (id = 1),
    revision bigint NOT NULL,
    ledger   text NOT NULL
);
