package client

import (
	"context"
	"encoding/json/jsontext"
	"net/http"

	"github.com/guardyn-edge/guardyn/protocol/httpapi"
)

// ZoneContent is a whole saved zone, as it was at one moment.
type ZoneContent struct {
	ID       string       `json:"id"`
	Name     string       `json:"name"`
	Revision int64        `json:"revision" doc:"The zone's revision at that moment."`
	Records  []RecordEdit `json:"records" doc:"All records, in no particular order. Each has its absolute name with a final dot, and no ID."`
	Objects  []ZoneObject `json:"objects" doc:"All saved objects, in no particular order."`
}

// ZoneObject is a saved object of any kind.
type ZoneObject struct {
	Kind  string         `json:"kind" doc:"The kind, as in an operation."`
	Name  string         `json:"name"`
	Value jsontext.Value `json:"value" doc:"The object as in an operation, without what its own route hides from the caller."`
}

// ZoneContents lists the workspace's zones with their content, or only the zone with the given name or ID.
func (c *Client) ZoneContents(ctx context.Context, zoneName string, o PageOptions) (*Page[ZoneContent], error) {
	q := o.values(nil)
	if zoneName != "" {
		q.Set("zone", zoneName)
	}
	return send[Page[ZoneContent]](ctx, c, httpapi.Request{Method: http.MethodGet, Path: "/v1/zone-contents", Query: q, Bulk: true})
}
