-- +goose Up

-- Marks a record that is served with TTL 0. Its ttl is NULL, which otherwise means automatic.
ALTER TABLE edge.record ADD COLUMN zero_ttl boolean NOT NULL DEFAULT false;
