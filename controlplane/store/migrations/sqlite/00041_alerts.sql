-- +goose Up

-- The runtime problems that the webhook has been told about, in one row. See alert.Ledger.
CREATE TABLE alert_ledger (
    id       INTEGER PRIMARY KEY CHECK (id = 1),
    revision INTEGER NOT NULL,
    ledger   TEXT NOT NULL
) STRICT;
