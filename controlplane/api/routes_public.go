package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/sys/dberr"
	"github.com/guardyn-edge/guardyn/protocol/archive"
)

// readyTimeout is the timeout for /readyz checks.
const readyTimeout = 5 * time.Second

// publicRoutes returns the unauthenticated routes. They must not expose sensitive data.
func (h *Handler) publicRoutes() []*route {
	metricsAccess := public
	if h.privateMetrics {
		metricsAccess = forOperators
	}
	return []*route{
		{
			method: http.MethodGet, pattern: "/openapi.json", access: public, outType: "application/json", status: http.StatusOK,
			summary: "Return the OpenAPI document; an operator's token adds the operators' routes",
			serve:   h.serveDocument,
		},
		{
			method: http.MethodGet, pattern: "/healthz", access: public, outType: "text/plain", status: http.StatusOK,
			summary: "Check liveness",
			serve: func(c *call) error {
				c.answer(http.StatusOK, "text/plain; charset=utf-8", []byte("ok\n"))
				return nil
			},
		},
		{
			method: http.MethodGet, pattern: "/readyz", access: public, outType: "text/plain", status: http.StatusOK,
			summary: "Check readiness", serve: h.serveReady,
		},
		{
			method: http.MethodGet, pattern: "/metrics", access: metricsAccess, outType: "text/plain", status: http.StatusOK,
			summary: "Return metrics in the Prometheus text format",
			serve: func(c *call) error {
				// A node adds this header to what it proxies, and a published site is public.
				if !h.privateMetrics && c.r.Header.Get("X-Guardyn-Zone") != "" {
					c.answer(http.StatusNotFound, "text/plain; charset=utf-8", []byte("scrape the control plane directly\n"))
					return nil
				}
				secure(c.w.Header())
				c.status = http.StatusOK
				h.metrics.handler.ServeHTTP(c.w, c.r)
				return nil
			},
		},
	}
}

// serveDocument serves the OpenAPI document, including operator routes only for operators. A token
// is optional, but an invalid one gets 401.
func (h *Handler) serveDocument(c *call) error {
	document := h.document
	if len(c.r.Header["Authorization"]) > 0 {
		p, err := h.authenticate(c.r)
		if err != nil {
			return err
		}
		if forOperators.admits(p) {
			document = h.operatorDocument
		}
	}
	doc, err := document()
	if err != nil {
		return err
	}
	c.w.Header()["Vary"] = []string{"Authorization"}
	c.answer(http.StatusOK, "application/json", doc)
	return nil
}

func (h *Handler) serveReady(c *call) error {
	if problems := h.readiness(c.r.Context()); len(problems) > 0 {
		return &client.Error{
			Type: "about:blank", Status: http.StatusServiceUnavailable, Code: "not_ready",
			Detail: "The control plane is not ready.", Errors: problems,
		}
	}
	// Every control plane may have the same obstacle. With a 503, a load balancer would then cut the
	// nodes off, and the operator too.
	body := []byte("ready\n")
	for _, p := range h.plane.Obstacles() {
		body = fmt.Appendf(body, "cannot publish: %s: %s\n", p.Code, p.Message)
	}
	c.answer(http.StatusOK, "text/plain; charset=utf-8", body)
	return nil
}

// notReady describes an error of Service.Ready without revealing the database's own message.
func notReady(err error) client.Problem {
	p := client.Problem{Object: "database", Code: "database_unavailable", Message: "the database is not responding"}
	switch {
	case errors.Is(err, archive.ErrDamaged):
		p.Code, p.Message = archive.CodeDamaged, "the live version is damaged in the database; run gdn apply to repair it"
	case errors.Is(err, controlplane.ErrRefreshOverdue):
		p.Code, p.Message = "refresh_overdue", controlplane.ErrRefreshOverdue.Error()+"; see the control plane's log"
	case errors.Is(err, dberr.ErrReadOnly):
		p.Code, p.Message = "database_read_only", dberr.ErrReadOnly.Error()
	}
	return p
}

// readiness returns the readiness checks that fail.
func (h *Handler) readiness(ctx context.Context) []client.Problem {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	// All control planes lose history together, so that is an obstacle instead.
	if err := h.plane.Ready(ctx); err != nil && !errors.Is(err, live.ErrHistoryLost) {
		// /readyz is unauthenticated, so log the database error instead of returning it.
		h.log.Warn("not ready", "error", err)
		return []client.Problem{notReady(err)}
	}
	if h.ready == nil {
		return nil
	}
	return h.ready(ctx)
}
