-- +goose Up

-- Whether a node belongs to the cohort. One without a row does if it is on the barrier's roster.
CREATE TABLE edge.node_membership (
    node   edge.bytewise PRIMARY KEY REFERENCES edge.node (id) ON DELETE CASCADE,
    member boolean NOT NULL
);

-- The token hashes of removed nodes, which are told to stop asking for traffic.
CREATE TABLE edge.removed_node (
    hash bytea PRIMARY KEY
);
