-- +goose Up

-- What a zone's last sync left of the objects that something else has edited since. The body is empty if
-- it left none. The base of any other object is its present content, so the table starts empty.
CREATE TABLE sync_base (
    zone_id TEXT NOT NULL REFERENCES zone (id) ON DELETE CASCADE,
    kind    TEXT NOT NULL,
    name    TEXT NOT NULL,
    body    TEXT NOT NULL,
    PRIMARY KEY (zone_id, kind, name)
) STRICT;
