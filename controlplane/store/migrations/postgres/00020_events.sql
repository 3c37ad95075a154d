-- +goose Up

-- A sampled request that was blocked, logged or failed, as JSON. rule_key is empty if it has no rule.
CREATE TABLE edge.request_event (
    zone_id   edge.bytewise NOT NULL,
    id        edge.bytewise NOT NULL,
    kind      edge.bytewise NOT NULL,
    rule_key  edge.bytewise NOT NULL,
    host      edge.bytewise NOT NULL,
    stored_at timestamptz NOT NULL,
    at        timestamptz NOT NULL,
    event     text NOT NULL,
    PRIMARY KEY (zone_id, id, kind, rule_key)
);
CREATE INDEX request_event_stored_at ON edge.request_event (stored_at);

-- The requests by host, status and rule that nodes reported to one control plane process in one
-- minute of Unix time, as JSON.
CREATE TABLE edge.request_count (
    zone_id edge.bytewise NOT NULL,
    minute  bigint NOT NULL,
    writer  edge.bytewise NOT NULL,
    counts  text NOT NULL,
    PRIMARY KEY (zone_id, minute, writer)
);
CREATE INDEX request_count_minute ON edge.request_count (minute);
