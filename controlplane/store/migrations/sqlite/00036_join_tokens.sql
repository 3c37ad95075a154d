-- +goose Up

-- The key of the encrypted columns is in the token, and never reaches a control plane.
CREATE TABLE join_token (
    id                   TEXT NOT NULL PRIMARY KEY,
    hash                 BLOB NOT NULL UNIQUE,
    created_by           TEXT NOT NULL,
    expires_at           INTEGER NOT NULL,
    uses                 INTEGER NOT NULL,
    used                 INTEGER NOT NULL DEFAULT 0,
    revoked              INTEGER NOT NULL DEFAULT 0,
    encrypted_settings   TEXT NOT NULL,
    encrypted_identities TEXT NOT NULL
) STRICT;
