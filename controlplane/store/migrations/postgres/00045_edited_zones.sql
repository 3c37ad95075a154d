-- +goose Up

-- The stamp of each zone that was edited since this table was last emptied, or NULL if the zone was
-- deleted. A control plane finds its outdated zones here, without reading the others.
CREATE TABLE edge.edited_zone (
    id    edge.bytewise PRIMARY KEY,
    stamp uuid
);

-- A random value that changes whenever rows are deleted from edited_zone.
CREATE TABLE edge.edit_period (
    one integer PRIMARY KEY CHECK (one = 1),
    id  text NOT NULL
);

INSERT INTO edge.edit_period (one, id) VALUES (1, gen_random_uuid()::text);

-- +goose StatementBegin
CREATE FUNCTION edge.note_edit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO edge.edited_zone (id, stamp) VALUES (coalesce(NEW.id, OLD.id), NEW.stamp)
    ON CONFLICT (id) DO UPDATE SET stamp = excluded.stamp;
    RETURN NULL;
END
$$;
-- +goose StatementEnd

CREATE TRIGGER zone_edited AFTER INSERT OR UPDATE OR DELETE ON edge.zone FOR EACH ROW EXECUTE FUNCTION edge.note_edit();

-- Whether every name server in the observation has the current data. It is NULL until the next check.
ALTER TABLE edge.zone_delegation ADD COLUMN delegated boolean;
