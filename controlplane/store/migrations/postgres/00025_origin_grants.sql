-- +goose Up

-- A private range that only the listed workspaces may use as origins. Rows outlive their workspace,
-- because deleting the last one of a range opens it to every workspace.
CREATE TABLE edge.origin_grant (
    prefix       edge.bytewise NOT NULL,
    workspace_id edge.bytewise NOT NULL,
    granted_at   timestamptz NOT NULL,
    PRIMARY KEY (prefix, workspace_id)
);
