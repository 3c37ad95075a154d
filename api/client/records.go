package client

import (
	"context"
	"net/http"

	"github.com/guardyn-edge/guardyn/protocol/httpapi"
)

// RecordSet holds all the records of one name and type. A nil TTL or Proxied keeps the saved value.
type RecordSet struct {
	Name     string   `json:"name"`
	Type     string   `json:"type"`
	Contents []string `json:"contents"`
	TTL      *uint32  `json:"ttl,omitzero"` // seconds; 0 is auto
	Proxied  *bool    `json:"proxied,omitzero"`
	ZeroTTL  bool     `json:"zero_ttl,omitzero" doc:"Serve a TTL of 0, which forbids caching."`
}

// SetRecords atomically creates or replaces the records of one name and type, and returns them all.
func (c *Client) SetRecords(ctx context.Context, zoneName string, set RecordSet) (*Page[Record], error) {
	return exchange[Page[Record]](ctx, c, http.MethodPost, path("v1", "zones", zoneName, "record-sets"), set)
}

// RecordSetValue is the complete state of the records of one name and type.
type RecordSetValue struct {
	Name     string   `json:"name,omitempty" doc:"The full name. Optional in a request."`
	Type     string   `json:"type,omitempty" doc:"The record type. Optional in a request."`
	Contents []string `json:"contents" doc:"The content of each record in zone file syntax. Sorted in a response."`
	TTL      uint32   `json:"ttl,omitzero" doc:"The TTL in seconds. Omit it for the default."`
	Proxied  bool     `json:"proxied,omitzero" doc:"Answer with the addresses of the edge nodes."`
	ZeroTTL  bool     `json:"zero_ttl,omitzero" doc:"Serve a TTL of 0, which forbids caching."`
}

// RecordSet returns the records of one name and type, and an opaque revision for [WriteOptions].
// The name of the apex is "@".
func (c *Client) RecordSet(ctx context.Context, zoneName, name, recordType string) (*RecordSetValue, int64, error) {
	return getObject[RecordSetValue](ctx, c, path("v1", "zones", zoneName, "record-sets", name, recordType))
}

// PutRecordSet creates or replaces the records of one name and type. Unlike [Client.SetRecords], it
// does not keep the saved TTL and proxying.
func (c *Client) PutRecordSet(ctx context.Context, zoneName, name, recordType string, v RecordSetValue, o WriteOptions) (*RecordSetValue, int64, error) {
	return putObject(ctx, c, path("v1", "zones", zoneName, "record-sets", name, recordType), v, o)
}

// DeleteRecordSet deletes the records of one name and type.
func (c *Client) DeleteRecordSet(ctx context.Context, zoneName, name, recordType string, o WriteOptions) error {
	return c.delete(ctx, path("v1", "zones", zoneName, "record-sets", name, recordType), o)
}

// Record returns a record and an opaque revision for [WriteOptions].
func (c *Client) Record(ctx context.Context, zoneName, id string) (*Record, int64, error) {
	return getObject[Record](ctx, c, path("v1", "zones", zoneName, "records", id))
}

// UpdateRecordIf is like [Client.UpdateRecord] with a precondition. It also returns the new revision.
func (c *Client) UpdateRecordIf(ctx context.Context, zoneName, id string, r RecordEdit, o WriteOptions) (*Record, int64, error) {
	out := new(Record)
	revision, err := c.conn.Do(ctx, httpapi.Request{
		Method: http.MethodPut, Path: path("v1", "zones", zoneName, "records", id), Body: r, Header: o.header(),
	}, out)
	if err != nil {
		return nil, 0, err
	}
	return out, revision, nil
}

// DeleteRecordIf is like [Client.DeleteRecord] with a precondition.
func (c *Client) DeleteRecordIf(ctx context.Context, zoneName, id string, o WriteOptions) error {
	return c.delete(ctx, path("v1", "zones", zoneName, "records", id), o)
}

// RecordCheck is a proposed edit of one record.
type RecordCheck struct {
	ID     string      `json:"id,omitempty" doc:"The record to replace or delete. Omit it to check an addition."`
	Record *RecordEdit `json:"record,omitzero" doc:"The new record. Omit it to check a deletion."`
}

// RecordCheckResult lists the problems that an edit would add to its zone.
type RecordCheckResult struct {
	Problems []Problem `json:"problems,omitempty" doc:"The new problems that would prevent publishing. Those of the edited record have no object."`
}

// CheckRecord reports whether an edit would prevent the zone from being published. It saves nothing.
func (c *Client) CheckRecord(ctx context.Context, zoneName string, edit RecordCheck) (*RecordCheckResult, error) {
	return exchange[RecordCheckResult](ctx, c, http.MethodPost, path("v1", "zones", zoneName, "record-check"), edit)
}
