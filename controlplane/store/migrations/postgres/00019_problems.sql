-- +goose Up

-- A node's latest report of runtime problems. summary is its JSON without the zones.
CREATE TABLE edge.problem_report (
    node     edge.bytewise PRIMARY KEY REFERENCES edge.node (id) ON DELETE CASCADE,
    received timestamptz NOT NULL,
    summary  text NOT NULL
);

-- One zone's part of that report, as JSON.
CREATE TABLE edge.zone_problems (
    node     edge.bytewise NOT NULL REFERENCES edge.problem_report (node) ON DELETE CASCADE,
    zone_id  edge.bytewise NOT NULL,
    problems text NOT NULL,
    PRIMARY KEY (node, zone_id)
);
