-- +goose Up

-- The identity of this copy of the database, or '' if no control plane has seen it yet. After a restore,
-- nothing is signed in held_epoch until nodes have reported.
CREATE TABLE edge.database_copy (
    one             integer PRIMARY KEY CHECK (one = 1),
    identity        text    NOT NULL,
    held_epoch      bigint,
    first_report_at timestamptz
);

-- gdn restore leaves this comment, because the backup may predate the table.
INSERT INTO edge.database_copy (one, identity)
VALUES (1, CASE obj_description('edge.platform'::regclass, 'pg_class') WHEN 'restored' THEN 'restored' ELSE '' END);

-- The nodes whose stored reports come from a backup.
CREATE TABLE edge.unreported_node (
    node edge.bytewise PRIMARY KEY REFERENCES edge.node (id) ON DELETE CASCADE
);

-- Holds a row only while a control plane tests whether a full disk has space again.
CREATE TABLE edge.disk_probe (
    data bytea NOT NULL
);
