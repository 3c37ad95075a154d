-- +goose Up

-- The result of each signed dynamic update, for as long as a node would accept a copy of it.
CREATE TABLE edge.update_receipt (
    zone_id   edge.bytewise NOT NULL,
    mac       edge.bytewise NOT NULL,
    rcode     integer       NOT NULL,
    change_id edge.bytewise NOT NULL, -- empty unless the response waits for the change
    expires   timestamptz   NOT NULL,
    PRIMARY KEY (zone_id, mac)
);
CREATE INDEX update_receipt_expires ON edge.update_receipt (expires);
