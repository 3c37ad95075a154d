-- +goose Up

-- Whether a node belongs to the cohort. One without a row does if it is on the barrier's roster.
CREATE TABLE node_membership (
    node   TEXT PRIMARY KEY REFERENCES node (id) ON DELETE CASCADE,
    member INTEGER NOT NULL
) STRICT;

-- The token hashes of removed nodes, which are told to stop asking for traffic.
CREATE TABLE removed_node (
    hash BLOB PRIMARY KEY
) STRICT;
