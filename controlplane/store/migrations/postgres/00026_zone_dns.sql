-- +goose Up

-- What the control plane knows beside the managed record zone_dns of the same name. Rows outlive
-- their zone, so that its serial and signing keys do.
CREATE TABLE edge.zone_dns (
    name      edge.bytewise PRIMARY KEY,
    workspace edge.bytewise NOT NULL,
    checksum  bigint NOT NULL,
    due       timestamptz,
    progress  text NOT NULL
);
CREATE INDEX zone_dns_due ON edge.zone_dns (due);
CREATE INDEX zone_dns_workspace ON edge.zone_dns (workspace);

-- Each node's latest report of the DNS state that it holds.
CREATE TABLE edge.node_dns (
    node        edge.bytewise PRIMARY KEY REFERENCES edge.node (id) ON DELETE CASCADE,
    reported_at timestamptz NOT NULL,
    holding     text NOT NULL
);
