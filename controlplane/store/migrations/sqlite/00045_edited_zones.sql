-- +goose Up

-- The stamp of each zone that was edited since this table was last emptied, or NULL if the zone was
-- deleted. A control plane finds its outdated zones here, without reading the others.
CREATE TABLE edited_zone (
    id    TEXT PRIMARY KEY,
    stamp BLOB
) STRICT, WITHOUT ROWID;

-- A random value that changes whenever rows are deleted from edited_zone.
CREATE TABLE edit_period (
    one INTEGER PRIMARY KEY CHECK (one = 1),
    id  TEXT NOT NULL
) STRICT;

INSERT INTO edit_period (one, id) VALUES (1, hex(randomblob(16)));

-- A new zone gets its stamp through an update too.
-- +goose StatementBegin
CREATE TRIGGER zone_edited AFTER UPDATE OF stamp ON zone
BEGIN
    INSERT INTO edited_zone (id, stamp) VALUES (NEW.id, NEW.stamp) ON CONFLICT (id) DO UPDATE SET stamp = excluded.stamp;
END;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE TRIGGER zone_deleted AFTER DELETE ON zone
BEGIN
    INSERT INTO edited_zone (id) VALUES (OLD.id) ON CONFLICT (id) DO UPDATE SET stamp = NULL;
END;
-- +goose StatementEnd

-- Whether every name server in the observation has the current data. It is NULL until the next check.
ALTER TABLE zone_delegation ADD COLUMN delegated INTEGER;
