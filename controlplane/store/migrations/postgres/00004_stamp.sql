-- +goose Up

-- A random value that changes with every edit of the zone. Unlike a revision number, it does not
-- repeat after the database is restored or recreated, or a standby is promoted.
ALTER TABLE edge.zone ADD COLUMN stamp uuid NOT NULL DEFAULT gen_random_uuid();

-- +goose StatementBegin
CREATE FUNCTION edge.stamp() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.stamp := gen_random_uuid();
    RETURN NEW;
END
$$;
-- +goose StatementEnd

CREATE TRIGGER zone_stamp BEFORE UPDATE ON edge.zone FOR EACH ROW EXECUTE FUNCTION edge.stamp();
