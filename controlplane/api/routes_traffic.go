package api

import (
	"cmp"

	"github.com/guardyn-edge/guardyn/api/client"
)

func (h *Handler) trafficHistoryRoutes() []*route {
	traffic := h.plane.Fleet().Traffic
	history := func(c *call, zone string) (client.TrafficHistory, error) {
		t, err := traffic.History(c.r.Context(), c.principal, zone, cmp.Or(c.args["period"], "day"))
		return client.TrafficHistory{Start: t.Start, StepSeconds: int(t.Step.Seconds()), Steps: t.Steps, Rollbacks: t.Rollbacks}, err
	}
	return []*route{
		read(route{
			pattern: "/v1/zones/{zone}/traffic-history", access: forUsers, role: "viewer", scope: scopeRead, query: []string{"period"},
			summary: "Return a zone's requests and DNS queries in the last hour, day or week",
		}, func(c *call) (client.TrafficHistory, error) { return history(c, c.param("zone")) }),
		read(route{
			pattern: "/v1/traffic-history", access: forUsers, role: "viewer", query: []string{"period"}, slow: true,
			summary: "Return the requests and DNS queries of all the workspace's zones in the last hour, day or week",
		}, func(c *call) (client.TrafficHistory, error) { return history(c, "") }),
	}
}
