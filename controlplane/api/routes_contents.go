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

func (h *Handler) zoneContents(c *call) (none client.Page[client.ZoneContent], _ error) {
	page, err := c.page()
	if err != nil {
		return none, err
	}
	reserved := memory.Process().Reserve(c.principal.Workspace)
	defer reserved.Release()
	l, err := h.plane.Edit().Zones.Contents(c.r.Context(), c.principal, c.args["zone"], page, reserved)
	if large, ok := errors.AsType[*memory.TooLargeError](err); ok {
		return none, model.Malformed("", "", "memory_exceeded", "the zone is too large to read at once: %v; give the server more memory", large)
	}
	return pageOf(l, zoneContentOf), err
}

func zoneContentOf(z edit.Content) client.ZoneContent {
	out := client.ZoneContent{ID: string(z.Zone.ID), Name: z.Zone.Name.String(), Revision: z.Revision}
	out.Records = make([]client.Record, 0, len(z.Records))
	for _, r := range z.Records {
		out.Records = append(out.Records, recordOf(r))
	}
	for _, o := range z.Objects {
		out.Objects = append(out.Objects, client.ZoneObject{Kind: string(o.Kind), Name: o.Name, Value: jsontext.Value(o.Body)})
	}
	return out
}
