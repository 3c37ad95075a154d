-- +goose Up

-- Marks a record that is served with TTL 0. Its ttl is NULL, which otherwise means automatic.
ALTER TABLE record ADD COLUMN zero_ttl INTEGER NOT NULL DEFAULT 0 CHECK (zero_ttl IN (0, 1));
