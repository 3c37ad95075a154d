package api

import (
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// purgesType is the content type of a signed purge statement.
const purgesType = "text/plain; charset=us-ascii"

var canonicalPurges = http.CanonicalHeaderKey(nodeproto.HeaderPurges)

func (h *Handler) purgeRoutes() []*route {
	return []*route{
		write(route{
			method: http.MethodPost, pattern: "/v1/zones/{zone}/purges", access: forUsers, role: "editor", scope: scopePurge, status: http.StatusCreated,
			summary: "Purge a zone's cached responses on every node",
		}, func(c *call, in client.NewPurge) (client.Purge, error) {
			st, err := h.plane.Fleet().Purges.Purge(c.r.Context(), c.principal, c.param("zone"), zone.Purge{Kind: zone.PurgeKind(in.Kind), Values: in.Values})
			return c.purge(st), err
		}),
		read(route{
			pattern: "/v1/zones/{zone}/purges", access: forUsers, role: "viewer", scope: scopePurgeStatus, query: []string{"limit", "cursor"},
			summary: "List a zone's purges and their progress, newest first",
		}, func(c *call) (client.Page[client.Purge], error) {
			p, err := c.page()
			if err != nil {
				return client.Page[client.Purge]{}, err
			}
			l, err := h.plane.Fleet().Purges.ListPurges(c.r.Context(), c.principal, c.param("zone"), p)
			return pageOf(l, c.purge), err
		}),
		read(route{
			pattern: "/v1/zones/{zone}/purges/{id}", access: forUsers, role: "viewer", scope: scopePurgeStatus, summary: "Return a purge and its progress",
		}, func(c *call) (client.Purge, error) {
			st, err := h.plane.Fleet().Purges.PurgeByID(c.r.Context(), c.principal, c.param("zone"), c.param("id"))
			return c.purge(st), err
		}),
		{
			method: http.MethodGet, pattern: nodeproto.PurgesPath, access: forNodes, query: []string{"after"},
			summary: "Return a signed list of the cache purges after a given position in the purge log",
			outType: "text/plain", status: http.StatusOK,
			serve: func(c *call) error {
				var after *seal.PurgeMark
				if text, given := c.args["after"]; given {
					m, err := seal.ParsePurgeMark(text)
					if err != nil {
						return badQuery([]client.Problem{{Object: "parameter after", Code: "bad_parameter", Message: err.Error()}})
					}
					after = &m
				}
				statement, err := h.plane.Fleet().PurgeLog.Statement(c.r.Context(), c.principal, after)
				if err != nil {
					return err
				}
				c.answer(http.StatusOK, purgesType, []byte(statement))
				return nil
			},
		},
	}
}

func (c *call) purge(st fleet.PurgeStatus) client.Purge {
	out := client.Purge{
		ID: st.ID, Kind: string(st.Kind), Values: st.Values, At: st.At.UTC(), By: st.By,
		Nodes: st.Nodes, Done: st.Done, Silent: st.Silent, Waiting: st.Waiting, Absent: c.absence(),
	}
	if out.Values == nil {
		out.Values = []string{}
	}
	if c.principal.Operator {
		out.Sequence = st.Sequence
	}
	return out
}
