package api

import (
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

const maxCheckRunBody = 8 << 10

func (h *Handler) checkRoutes() []*route {
	return []*route{
		write(route{
			method: http.MethodPost, pattern: "/v1/zones/{zone}/check-run", access: forUsers, role: "viewer", scope: scopeRead,
			limit: maxCheckRunBody, slow: true, summary: "Have some nodes run the zone's list of checks against the live version",
		}, func(c *call, in client.CheckQuery) (client.CheckList, error) {
			req := evidence.ListRequest{Zone: c.param("zone"), Host: in.Host, URL: in.URL}
			list, err := h.plane.Rollout().Previews.RunList(c.r.Context(), c.principal, req)
			if err != nil || !slices.ContainsFunc(list.Items, mayHaveOpened) {
				return list, err
			}
			problems, err := c.runtimeProblems(fleet.ProblemQuery{Zone: req.Zone})
			failOpened(&list, problems.Items)
			return list, err
		}),
	}
}

func mayHaveOpened(item client.CheckItem) bool {
	return item.Source == evidence.SourceLearned && item.Closed
}

// failOpened fails the entries whose URL has opened without consent, and lists them first. Nodes cannot
// do that, because they do not know what the author of a change has accepted.
func failOpened(list *client.CheckList, problems []fleet.Problem) {
	var opened, others []client.CheckItem
	for _, item := range list.Items {
		_, address, _ := strings.Cut(item.Subject, "://")
		at := slices.IndexFunc(problems, func(p fleet.Problem) bool {
			// The name has * for each segment that may be private. If it is no valid pattern, it must be equal.
			matches, _ := path.Match(p.Object.Name, address)
			return p.Code == problem.URLOpened && (matches || p.Object.Name == address)
		})
		if at < 0 || !mayHaveOpened(item) {
			others = append(others, item)
			continue
		}
		item.Result, item.Detail = evidence.ListFailed, problems[at].Cause
		item.Failed = min(problems[at].Nodes, list.Nodes)
		item.Ran = min(item.Ran+item.Failed, list.Nodes)
		opened = append(opened, item)
	}
	list.Items = append(opened, others...)
}
