package api

import (
	"net/http"
	"reflect"

	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

func (h *Handler) zoneDNSRoutes() []*route {
	return []*route{{
		method: http.MethodPost, pattern: nodeproto.DNSReportPath, access: forNodes, status: http.StatusOK, limit: zonedns.MaxReportBytes,
		summary: "Report the DNS state that this node holds", in: reflect.TypeFor[zonedns.Report](), out: reflect.TypeFor[zonedns.Answer](),
		serve: h.reportDNS,
	}}
}

func (h *Handler) reportDNS(c *call) error {
	var r zonedns.Report
	if err := c.decodeJSON(&r, zonedns.MaxReportBytes); err != nil { // newer nodes may send unknown fields
		return err
	}
	answer, err := h.plane.Authority().Reports.Receive(c.r.Context(), c.principal, &r)
	if err != nil {
		return err
	}
	return c.json(http.StatusOK, answer)
}
