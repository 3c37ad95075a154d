-- +goose Up

-- A sampled request that was blocked, logged or failed, as JSON. rule_key is empty if it has no rule.
CREATE TABLE request_event (
    zone_id   TEXT NOT NULL,
    id        TEXT NOT NULL,
    kind      TEXT NOT NULL,
    rule_key  TEXT NOT NULL,
    host      TEXT NOT NULL,
    stored_at INTEGER NOT NULL,
    at        INTEGER NOT NULL,
    event     TEXT NOT NULL,
    PRIMARY KEY (zone_id, id, kind, rule_key)
) STRICT;
CREATE INDEX request_event_stored_at ON request_event (stored_at);

-- The requests by host, status and rule that nodes reported to one control plane process in one
-- minute of Unix time, as JSON.
CREATE TABLE request_count (
    zone_id TEXT NOT NULL,
    minute  INTEGER NOT NULL,
    writer  TEXT NOT NULL,
    counts  TEXT NOT NULL,
    PRIMARY KEY (zone_id, minute, writer)
) STRICT;
CREATE INDEX request_count_minute ON request_count (minute);
