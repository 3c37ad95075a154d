-- +goose Up

-- A random value that changes with every edit of the zone. Unlike a revision number, it does not
-- repeat after the database is restored or recreated.
ALTER TABLE zone ADD COLUMN stamp BLOB NOT NULL DEFAULT x'';

UPDATE zone SET stamp = randomblob(16);

-- +goose StatementBegin
CREATE TRIGGER zone_stamp_new AFTER INSERT ON zone
BEGIN
    UPDATE zone SET stamp = randomblob(16) WHERE id = NEW.id;
END;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE TRIGGER zone_stamp AFTER UPDATE OF id, workspace_id, name, revision, records, created_at ON zone
BEGIN
    UPDATE zone SET stamp = randomblob(16) WHERE id = NEW.id;
END;
-- +goose StatementEnd
