-- +goose Up

-- The edits of a request for a plan, while it is open or its rejection is in force. See model.RequestContent.
ALTER TABLE review_request ADD COLUMN content TEXT;
CREATE INDEX review_request_content ON review_request (zone_id) WHERE content IS NOT NULL;

-- Earlier requests concern all saved edits of their zone, so only the newest one counts.
UPDATE review_request SET content = '{"whole":true}'
WHERE kind = 'plan' AND (state = 'open' OR (state = 'rejected'
    AND id IN (SELECT max(id) FROM review_request WHERE kind = 'plan' GROUP BY zone_id)));

-- The drafts that a version published, as JSON, if they leave saved edits out or fulfil a request.
ALTER TABLE zone_version ADD COLUMN drafts TEXT;
