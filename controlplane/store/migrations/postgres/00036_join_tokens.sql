-- +goose Up

-- The key of the encrypted columns is in the token, and never reaches a control plane.
CREATE TABLE edge.join_token (
    id                   edge.bytewise PRIMARY KEY,
    hash                 bytea NOT NULL UNIQUE,
    created_by           text NOT NULL,
    expires_at           timestamptz NOT NULL,
    uses                 bigint NOT NULL,
    used                 bigint NOT NULL DEFAULT 0,
    revoked              boolean NOT NULL DEFAULT false,
    encrypted_settings   text NOT NULL,
    encrypted_identities text NOT NULL
);
