-- +goose Up

-- The result of each signed dynamic update, for as long as a node would accept a copy of it.
CREATE TABLE update_receipt (
    zone_id   TEXT    NOT NULL,
    mac       TEXT    NOT NULL,
    rcode     INTEGER NOT NULL,
    change_id TEXT    NOT NULL, -- empty unless the response waits for the change
    expires   INTEGER NOT NULL,
    PRIMARY KEY (zone_id, mac)
) STRICT, WITHOUT ROWID;
CREATE INDEX update_receipt_expires ON update_receipt (expires);
