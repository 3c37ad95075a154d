package api

import (
	"cmp"
	"net/http"
	"reflect"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

func (h *Handler) eventRoutes() []*route {
	service := h.plane.Fleet().Events
	return []*route{
		read(route{
			pattern: "/v1/zones/{zone}/events", access: forUsers, role: "viewer", scope: scopeRead,
			query:   []string{"id", "host", "rule", "kind", "since", "limit"},
			summary: "Search a zone's recent blocked, limited, logged and failed requests",
		}, func(c *call) (client.RequestEvents, error) {
			page, pageErr := c.page()
			since, sinceErr := c.timestamp("since")
			if err := cmp.Or(pageErr, sinceErr); err != nil {
				return client.RequestEvents{}, err
			}
			q := events.Query{ID: c.args["id"], Host: c.args["host"], Rule: c.args["rule"], Kind: c.args["kind"], Since: since, Limit: page.Limit}
			return service.Search(c.r.Context(), c.principal, c.param("zone"), q)
		}),
		read(route{
			pattern: "/v1/zones/{zone}/request-counts", access: forUsers, role: "viewer", scope: scopeRead,
			query:   []string{"period", "host"},
			summary: "Return the last hour or day of a zone's requests by host, status, path and rule",
		}, func(c *call) (client.RequestCounts, error) {
			return service.Breakdown(c.r.Context(), c.principal, c.param("zone"), cmp.Or(c.args["period"], "hour"), c.args["host"])
		}),
		{
			method: http.MethodPost, pattern: nodeproto.EventsPath, access: forNodes, status: http.StatusNoContent, limit: events.MaxReportBytes,
			summary: "Report the events and request counts since this node's previous report", in: reflect.TypeFor[events.Report](), serve: h.reportEvents,
		},
	}
}

// reportEvents ignores unknown fields, because nodes are upgraded before the control plane.
func (h *Handler) reportEvents(c *call) error {
	var report events.Report
	if err := c.decodeJSON(&report, events.MaxReportBytes); err != nil {
		return err
	}
	if err := h.plane.Fleet().Events.Report(c.principal, report); err != nil {
		return err
	}
	return c.noContent()
}
