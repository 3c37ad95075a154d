package api

import (
	"encoding/json/jsontext"
	"errors"
	"net/http"
	"reflect"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/memory"
	"github.com/guardyn-edge/guardyn/zone"
)

func (h *Handler) contentRoutes() []*route {
	return []*route{{
		method: http.MethodGet, pattern: "/v1/zone-contents", access: forUsers, role: "viewer", scope: scopeRead, slow: true,
		summary: "List whole saved zones by name, each from one consistent read. A page that has next may be short",
		query:   []string{"zone", "limit", "cursor"}, status: http.StatusOK, out: reflect.TypeFor[client.Page[client.ZoneContent]](),
		serve: h.serveZoneContents,
	}}
}

func (h *Handler) serveZoneContents(c *call) error {
	page, err := h.zoneContents(c)
	if err != nil {
		return err
	}
	return c.streamJSON(page)
}

// packedContent is a [client.ZoneContent] whose records and objects stay compressed until it is sent.
type packedContent struct {
	client.ZoneContent
	Records *packedList `json:"records"`
	Objects *packedList `json:"objects"`
}

func (h *Handler) zoneContents(c *call) (none client.Page[packedContent], _ error) {
	page, err := c.page()
	if err != nil {
		return none, err
	}
	reserved := memory.Process().Reserve(c.principal.Workspace)
	defer reserved.Release()
	records := map[zone.ID]*packedList{}
	recordsOf := func(id zone.ID) *packedList {
		if records[id] == nil {
			records[id] = new(packedList)
		}
		return records[id]
	}
	pack := func(id zone.ID, r model.RecordRow) error { return recordsOf(id).add(exportedRecord(r)) }
	l, err := h.plane.Edit().Zones.Contents(c.r.Context(), c.principal, c.args["zone"], page, reserved, pack)
	if large, ok := errors.AsType[*memory.TooLargeError](err); ok {
		return none, model.Malformed("", "", "memory_exceeded", "the zone is too large to read at once: %v; give the server more memory", large)
	}
	if err != nil {
		return none, err
	}
	out := client.Page[packedContent]{Next: cursor(l.Next)}
	for _, z := range l.Items {
		content, err := packContent(z, recordsOf(z.Zone.ID))
		if err != nil {
			return none, err
		}
		out.Items = append(out.Items, content)
	}
	return out, nil
}

// exportedRecord omits the record's ID. IDs do not compress, so they would take most of an export's memory.
func exportedRecord(r model.RecordRow) client.RecordEdit {
	return client.RecordEdit{
		Name: r.Name.String() + ".", Type: r.Type.String(), Content: r.Content,
		TTL: r.EffectiveTTL(), Proxied: r.Proxied, ZeroTTL: r.ZeroTTL,
	}
}

func packContent(z edit.Content, records *packedList) (packedContent, error) {
	objects := new(packedList)
	for _, o := range z.Objects {
		if err := objects.add(client.ZoneObject{Kind: string(o.Kind), Name: o.Name, Value: jsontext.Value(o.Body)}); err != nil {
			return packedContent{}, err
		}
	}
	objects.close()
	records.close()
	head := client.ZoneContent{ID: string(z.Zone.ID), Name: z.Zone.Name.String(), Revision: z.Revision}
	return packedContent{ZoneContent: head, Records: records, Objects: objects}, nil
}
