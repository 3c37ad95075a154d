-- +goose Up

-- What the control plane knows beside the managed record zone_dns of the same name. Rows outlive
-- their zone, so that its serial and signing keys do.
CREATE TABLE zone_dns (
    name      TEXT PRIMARY KEY,
    workspace TEXT NOT NULL,
    checksum  INTEGER NOT NULL,
    due       INTEGER,
    progress  TEXT NOT NULL
) STRICT;
CREATE INDEX zone_dns_due ON zone_dns (due);
CREATE INDEX zone_dns_workspace ON zone_dns (workspace);

-- Each node's latest report of the DNS state that it holds.
CREATE TABLE node_dns (
    node        TEXT PRIMARY KEY REFERENCES node (id) ON DELETE CASCADE,
    reported_at INTEGER NOT NULL,
    holding     TEXT NOT NULL
) STRICT;
