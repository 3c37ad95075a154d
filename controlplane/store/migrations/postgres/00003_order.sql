-- +goose Up

-- Order audit entries by insertion, because the writers' clocks may disagree.
ALTER TABLE edge.audit ADD COLUMN position bigint GENERATED ALWAYS AS IDENTITY;

DROP INDEX edge.audit_newest;
DROP INDEX edge.audit_workspace;
CREATE UNIQUE INDEX audit_newest ON edge.audit (position);
CREATE INDEX audit_workspace ON edge.audit (workspace, position);

-- acked_sequence orders the acknowledgements of one node process (acked_boot). Higher numbers are
-- newer, and 0 means that the acknowledgement has no sequence number.
ALTER TABLE edge.node
    ADD COLUMN acked_boot     text   NOT NULL DEFAULT '',
    ADD COLUMN acked_sequence bigint NOT NULL DEFAULT 0 CHECK (acked_sequence >= 0);
