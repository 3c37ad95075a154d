-- +goose Up

-- A private range that only the listed workspaces may use as origins. Rows outlive their workspace,
-- because deleting the last one of a range opens it to every workspace.
CREATE TABLE origin_grant (
    prefix       TEXT NOT NULL,
    workspace_id TEXT NOT NULL,
    granted_at   INTEGER NOT NULL,
    PRIMARY KEY (prefix, workspace_id)
) STRICT;
