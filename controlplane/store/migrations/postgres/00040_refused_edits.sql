-- +goose Up

-- The harm that replay has predicted for saved edits. A deleted zone can have some. See refused.Edit.
CREATE TABLE edge.refused_edit (
    zone_id edge.bytewise NOT NULL,
    effect  edge.bytewise NOT NULL,
    body    bytea NOT NULL,
    PRIMARY KEY (zone_id, effect)
);
