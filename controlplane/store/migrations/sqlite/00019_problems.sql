-- +goose Up

-- A node's latest report of runtime problems. summary is its JSON without the zones.
CREATE TABLE problem_report (
    node     TEXT PRIMARY KEY REFERENCES node (id) ON DELETE CASCADE,
    received INTEGER NOT NULL,
    summary  TEXT NOT NULL
) STRICT;

-- One zone's part of that report, as JSON.
CREATE TABLE zone_problems (
    node     TEXT NOT NULL REFERENCES problem_report (node) ON DELETE CASCADE,
    zone_id  TEXT NOT NULL,
    problems TEXT NOT NULL,
    PRIMARY KEY (node, zone_id)
) STRICT;
