package api

import (
	"context"
	"net/http"
	"reflect"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// maxAttention limits CertificateSummary.Attention.
const maxAttention = 20

func (h *Handler) certificateRoutes() []*route {
	return []*route{
		read(route{
			pattern: "/v1/certificates", access: forUsers, role: "viewer", scope: scopeRead, query: []string{"all", "limit", "cursor"},
			summary: "List the workspace's managed certificates, by host",
		}, func(c *call) (client.Page[client.Certificate], error) {
			all, err := c.flag("all")
			if err != nil {
				return client.Page[client.Certificate]{}, err
			}
			return c.certificatePage(h.plane.Fleet().Certificates.List(c.r.Context(), c.principal, all))
		}),
		read(route{
			pattern: "/v1/zones/{zone}/certificates", access: forUsers, role: "viewer", scope: scopeRead, query: []string{"limit", "cursor"},
			summary: "List a zone's managed certificates, by host",
		}, func(c *call) (client.Page[client.Certificate], error) {
			return c.certificatePage(h.plane.Fleet().Certificates.OfZone(c.r.Context(), c.principal, c.param("zone")))
		}),
		act(route{
			pattern: "/v1/zones/{zone}/certificates/{host}/renew", access: forUsers, role: "editor", scope: scopeEdit,
			summary: "Start a new order for a managed certificate; operators can also renew one that is not due",
		}, func(c *call) (client.Certificate, error) {
			status, err := h.plane.Fleet().Certificates.Renew(c.r.Context(), c.principal, c.param("zone"), c.param("host"))
			return client.Certificate(status), err
		}),
		{
			method: http.MethodPost, pattern: nodeproto.ManagedPath, access: forNodes, summary: "Poll for signed certificates and ACME challenges",
			in: reflect.TypeFor[managed.Poll](), limit: maxAckBody, outType: "text/plain", status: http.StatusOK, serve: h.serveManaged,
		},
	}
}

func (h *Handler) serveManaged(c *call) error {
	var q managed.Poll
	if err := c.decodeJSON(&q, maxAckBody); err != nil { // newer nodes may send unknown fields
		return err
	}
	ctx, cancel := context.WithCancel(c.r.Context())
	defer cancel()
	defer context.AfterFunc(h.draining, cancel)()
	response, err := h.plane.Fleet().Certificates.Poll(ctx, c.principal, q)
	if err == nil {
		c.answer(http.StatusOK, "text/plain; charset=us-ascii", response)
	}
	return err
}

func (c *call) certificatePage(all []fleet.Certificate, err error) (none client.Page[client.Certificate], _ error) {
	if err != nil {
		return none, err
	}
	p, err := c.page()
	if err != nil {
		return none, err
	}
	page := cut(all, func(s fleet.Certificate) string { return s.Host + " " + s.ZoneID }, p)
	return pageOf(page, func(s fleet.Certificate) client.Certificate { return client.Certificate(s) }), nil
}

// certificateSummary returns nil if the caller can see no managed host.
func (c *call) certificateSummary() (*client.CertificateSummary, error) {
	if c.principal.MayView() != nil {
		return nil, nil
	}
	all, err := c.h.plane.Fleet().Certificates.List(c.r.Context(), c.principal, false)
	if len(all) == 0 {
		return nil, err
	}
	fleet.SortByUrgency(all)
	summary := &client.CertificateSummary{Total: len(all)}
	for _, s := range all {
		if s.State == certstate.Valid && s.Warning == "" {
			summary.Valid++
		} else if len(summary.Attention) < maxAttention {
			summary.Attention = append(summary.Attention, client.Certificate(s))
		}
	}
	return summary, nil
}

// urgentCertificates returns the most urgent certificate of each zone that has one in trouble.
func (c *call) urgentCertificates(zones []model.ZoneState) (map[string]client.Certificate, error) {
	if _, err := c.principal.For(model.TokenRead); err != nil {
		return nil, nil // the token may see only the states
	}
	all, err := c.h.plane.Fleet().Certificates.List(c.r.Context(), c.principal, false)
	all = slices.DeleteFunc(all, func(s fleet.Certificate) bool {
		return s.State == certstate.Valid || s.State == certstate.Renewing || s.State == certstate.Pending
	})
	fleet.SortByUrgency(all)
	urgent := map[string]client.Certificate{}
	for _, z := range zones {
		if i := slices.IndexFunc(all, func(s fleet.Certificate) bool { return s.ZoneID == string(z.ID) }); i >= 0 {
			urgent[all[i].Zone] = client.Certificate(all[i])
		}
	}
	return urgent, err
}
