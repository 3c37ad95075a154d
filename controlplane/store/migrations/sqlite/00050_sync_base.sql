-- +goose Up

-- What a zone's last sync left of the objects that something else has edited since. The body is empty if
-- it left none. The base of any other object is its present content.
CREATE TABLE sync_base (
    zone_id TEXT NOT NULL REFERENCES zone (id) ON DELETE CASCADE,
    kind    TEXT NOT NULL,
    name    TEXT NOT NULL,
    body    TEXT NOT NULL,
    PRIMARY KEY (zone_id, kind, name)
) STRICT;

-- Any uploaded certificate may be a hook's renewal, which a sync must keep.
INSERT INTO sync_base (zone_id, kind, name, body)
SELECT zone_id, kind, name, '' FROM object WHERE kind = 'tls_host' AND body LIKE '%"certificate"%';
