-- +goose Up

-- What a zone's last sync left of the objects that something else has edited since. The body is empty if
-- it left none. The base of any other object is its present content.
CREATE TABLE edge.sync_base (
    zone_id edge.bytewise NOT NULL REFERENCES edge.zone (id) ON DELETE CASCADE,
    kind    edge.bytewise NOT NULL,
    name    edge.bytewise NOT NULL,
    body    text          NOT NULL,
    PRIMARY KEY (zone_id, kind, name)
);

-- Any uploaded certificate may be a hook's renewal, which a sync must keep.
INSERT INTO edge.sync_base (zone_id, kind, name, body)
SELECT zone_id, kind, name, '' FROM edge.object WHERE kind = 'tls_host' AND body LIKE '%"certificate"%';
