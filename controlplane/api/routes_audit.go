package api

import (
	"cmp"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/access"
)

func (h *Handler) auditRoutes() []*route {
	return []*route{read(route{
		pattern: "/v1/audit", access: forUsers, role: "admin", summary: "List the audit log, newest first",
		query: []string{"limit", "cursor", "all", "zone", "actor", "since", "until"},
	}, h.audit)}
}

func (h *Handler) audit(c *call) (client.Page[client.AuditEntry], error) {
	p, pageErr := c.page()
	all, allErr := c.flag("all")
	since, sinceErr := c.timestamp("since")
	until, untilErr := c.timestamp("until")
	if err := cmp.Or(pageErr, allErr, sinceErr, untilErr); err != nil {
		return client.Page[client.AuditEntry]{}, err
	}
	f := access.AuditFilter{Zone: c.args["zone"], Actor: c.args["actor"], Since: since, Until: until}
	l, err := h.plane.Access().Audit.SearchAudit(c.r.Context(), c.principal, all, f, p)
	return pageOf(l, auditEntry), err
}

// timestamp reads an RFC 3339 parameter. It returns the zero time if the parameter is absent.
func (c *call) timestamp(name string) (t time.Time, err error) {
	if v, ok := c.args[name]; ok && t.UnmarshalText([]byte(v)) != nil {
		err = badQuery([]client.Problem{{
			Object: "parameter " + name, Code: "bad_parameter", Message: fmt.Sprintf("%q is not a time such as 2026-01-31T09:00:00Z", clip(v)),
		}})
	}
	return t, err
}
