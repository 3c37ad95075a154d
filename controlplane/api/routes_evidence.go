package api

import (
	"context"
	"net/http"
	"reflect"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

func (h *Handler) evidenceRoutes() []*route {
	return []*route{
		act(route{
			pattern: "/v1/config/impact", access: forOperators, scope: scopePublish, query: []string{"hold_broken", "verbose", "zones", "workspace", "for_apply", "expect"},
			slow:    true,
			summary: "Return the plan and its impact on recent traffic, which the nodes replay",
		}, func(c *call) (*client.Plan, error) { return c.plan(h.plane.History().Reviewer.PlanImpact) }),
		read(route{
			pattern: "/v1/rollouts/{id}/evidence", access: forOperators,
			summary: "Return the results of a rollout's replay, trial and bake, with the counts of each host",
		}, h.rolloutEvidence),
		read(route{
			pattern: nodeproto.EvidencePath + "/{id}", access: forNodes, summary: "Return how this node should evaluate a rollout",
		}, func(c *call) (nodeproto.NodeTerms, error) {
			terms, err := h.plane.Rollout().Evidence.NodeTerms(c.r.Context(), c.principal, c.param("id"))
			return nodeproto.NodeTerms(terms), err
		}),
		{
			method: http.MethodPut, pattern: nodeproto.EvidencePath + "/{id}", access: forNodes, status: http.StatusOK,
			summary: "Replace this node's report on a rollout or preview", limit: evidence.MaxReportBytes,
			in: reflect.TypeFor[rollout.NodeEvidence](), out: reflect.TypeFor[rollout.TrialTerms](), serve: h.reportEvidence,
		},
		read(route{
			pattern: nodeproto.PreviewsPath, access: forNodes, query: []string{"wait", "seen"},
			summary: "Wait for previews that this node should replay traffic against",
		}, h.pendingPreviews),
		{
			method: http.MethodGet, pattern: nodeproto.PreviewsPath + "/{id}", access: forNodes, status: http.StatusOK, slow: true,
			summary: "Download a signed preview", outType: "application/octet-stream", serve: h.signedPreview,
		},
	}
}

func (h *Handler) rolloutEvidence(c *call) (*rollout.RolloutEvidence, error) {
	r, err := h.plane.Rollout().Rollouts.Get(c.r.Context(), c.principal, c.param("id"))
	if err != nil {
		return nil, noRollout(c.param("id"), err)
	}
	found, err := h.plane.Rollout().Evidence.Of(c.r.Context(), c.principal, &r)
	if found == nil {
		found = new(rollout.RolloutEvidence)
	}
	return found, err
}

// evidenceSummary returns a rollout's evidence without the counts of each host.
func (h *Handler) evidenceSummary(ctx context.Context, p model.Principal, r *rollout.Rollout) (*rollout.RolloutEvidence, error) {
	found, err := h.plane.Rollout().Evidence.Of(ctx, p, r)
	if found != nil && found.Trial != nil {
		found.Trial.Subjects = nil
	}
	if found != nil && found.Bake != nil && found.Bake.Health != nil {
		found.Bake.Health.Subjects = nil
	}
	return found, err
}

// reportEvidence ignores unknown fields, because nodes are upgraded before the control plane.
func (h *Handler) reportEvidence(c *call) error {
	var report rollout.NodeEvidence
	if err := c.decodeJSON(&report, evidence.MaxReportBytes); err != nil {
		return err
	}
	terms, err := h.plane.Rollout().Evidence.Report(c.r.Context(), c.principal, c.param("id"), report)
	if err != nil {
		return err
	}
	return c.json(http.StatusOK, terms)
}

func (h *Handler) pendingPreviews(c *call) (rollout.PendingPreviews, error) {
	wait, err := c.seconds("wait", nodeproto.MaxWait)
	if err != nil {
		return rollout.PendingPreviews{}, err
	}
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(wait + writeTimeout))
	ctx, cancel := context.WithCancel(c.r.Context())
	defer cancel()
	defer context.AfterFunc(h.draining, cancel)()
	pending, err := h.plane.Rollout().Previews.PendingPreviews(ctx, c.principal, c.args["seen"], wait)
	if pending.Standby && c.r.ProtoMajor == 1 {
		c.w.Header().Set("Connection", "close")
	}
	return pending, err
}

func (h *Handler) signedPreview(c *call) error {
	previews := h.plane.Rollout().Previews
	read := previews.SignedPreview
	if c.r.Header.Get(nodeproto.HeaderPreview) == nodeproto.PreviewDelta {
		read = previews.PreviewDelta
	}
	signed, err := read(c.r.Context(), c.principal, c.param("id"))
	if err == nil {
		c.answer(http.StatusOK, "application/octet-stream", []byte(signed))
	}
	return err
}
