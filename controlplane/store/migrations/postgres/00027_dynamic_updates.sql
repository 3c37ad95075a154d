-- +goose Up

-- The TSIG key that last wrote a saved record set. The row applies only while the set has one of the
-- recent values in digest, so other edits need not remove it.
CREATE TABLE edge.record_writer (
    zone_id  edge.bytewise NOT NULL REFERENCES edge.zone (id) ON DELETE CASCADE,
    name     edge.bytewise NOT NULL,
    type     integer       NOT NULL,
    tsig_key edge.bytewise NOT NULL,
    digest   edge.bytewise NOT NULL,
    PRIMARY KEY (zone_id, name, type)
);

-- The dynamic updates that failed. Only they have a token and no user.
CREATE INDEX change_failed_update ON edge.change (updated_at) WHERE user_id = '' AND token_id <> '' AND state IN ('failed', 'reverted');
