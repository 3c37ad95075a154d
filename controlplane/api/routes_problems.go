package api

import (
	"maps"
	"net/http"
	"reflect"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
)

func (h *Handler) problemRoutes() []*route {
	return []*route{
		read(route{
			pattern: "/v1/problems", access: forUsers, role: "viewer", scope: scopeStatus, query: []string{"zone", "all"},
			summary: "List the workspace's published objects that do not work",
		}, func(c *call) (*client.RuntimeProblems, error) {
			all, err := c.flag("all")
			if err != nil {
				return nil, err
			}
			list, err := c.runtimeProblems(fleet.ProblemQuery{Zone: c.args["zone"], All: all})
			return c.runtimeProblemsOf(list), err
		}),
		{
			method: http.MethodPut, pattern: nodeproto.ProblemsPath, access: forNodes, status: http.StatusNoContent, limit: problem.MaxBytes,
			summary: "Replace this node's report of runtime problems", in: reflect.TypeFor[problem.Report](), serve: h.reportProblems,
		},
		read(route{
			pattern: nodeproto.CheckTurnPath, access: forNodes, summary: "Find out whether this node runs the scheduled checks in this minute",
		}, func(c *call) (*nodeproto.CheckTurn, error) {
			granted, err := h.plane.Fleet().Problems.TakeCheckTurn(c.principal)
			return &nodeproto.CheckTurn{Granted: granted}, err
		}),
	}
}

func (c *call) runtimeProblems(q fleet.ProblemQuery) (fleet.ProblemList, error) {
	return c.h.plane.Fleet().Problems.List(c.r.Context(), c.principal, q)
}

func (c *call) runtimeProblemsOf(list fleet.ProblemList) *client.RuntimeProblems {
	out := &client.RuntimeProblems{Items: []client.RuntimeProblem{}, Omitted: list.Omitted, Nodes: list.Nodes, Unreported: list.Unreported, Silent: list.Silent}
	for _, p := range list.Items {
		offer := offerTo(c.principal, p.Code, p.Target, p.Workspace == c.principal.Workspace)
		item := client.RuntimeProblem{
			Zone: p.Zone.String(), Kind: string(p.Object.Kind), Code: string(p.Code), Object: p.Object.String(), Pool: p.Object.Pool, Hosts: p.Hosts,
			Cause: p.Cause, Detail: p.Detail, Fix: offer.String(), Since: utc(p.Since), Nodes: p.Nodes, NodeNames: p.NodeNames,
			Severity: string(p.Code.Declaration().Severity), Summary: p.Summary(), Remedy: new(client.Remedy(offer)),
		}
		if p.InSeveralPools {
			item.Pool = ""
		}
		out.Items = append(out.Items, item)
	}
	for _, l := range list.Limits {
		const code = problem.LimitReached
		offer := offerTo(c.principal, code, remedy.Target{}, true)
		out.Limits = append(out.Limits, client.RuntimeProblem{
			Kind: string(problem.Node), Code: string(code), Object: string(l.Limit), Cause: l.Predicate(), Fix: offer.String(),
			Since: utc(l.Since), Nodes: l.Nodes, NodeNames: l.NodeNames,
			Severity: string(code.Declaration().Severity), Summary: l.Summary(list.Nodes), Remedy: new(client.Remedy(offer)),
		})
	}
	for _, name := range slices.SortedFunc(maps.Keys(list.Overlaps), zone.Name.Compare) {
		for _, o := range list.Overlaps[name] {
			out.Overlaps = append(out.Overlaps, client.ReleaseOverlap{
				Zone: name.String(), Host: o.Host, Prefix: o.Prefix, Directory: o.Directory, Version: o.Version, Until: utc(o.Until),
			})
		}
	}
	return out
}

// offerTo returns the fix that suits a reader. own says whether the zone is in their workspace.
func offerTo(reader model.Principal, code problem.Code, target remedy.Target, own bool) remedy.Offer {
	if own {
		target.Workspace = reader.WorkspaceName
	}
	return code.Offer(target, model.RightsOf(reader, own))
}

// withRemedies is like problemsOf, and adds the fix of each problem that has a declaration.
func withRemedies(reader model.Principal, found []model.Problem, own bool) []client.Problem {
	out := problemsOf(found)
	for i, p := range found {
		if code := problem.Code(p.Code); code.Declared() {
			out[i].Remedy = new(client.Remedy(offerTo(reader, code, model.TargetOf(p), own)))
		}
	}
	return out
}

// withPlatformRemedies is like withRemedies for the problems of nodes and the database only. The message
// of a certificate that nodes cannot load has a more exact fix than its code.
func withPlatformRemedies(reader model.Principal, found []model.Problem) []client.Problem {
	out := problemsOf(found)
	for i, p := range found {
		if code := problem.Code(p.Code); code.OfPlatform() {
			out[i].Remedy = new(client.Remedy(offerTo(reader, code, remedy.Target{}, true)))
		}
	}
	return out
}

// reportProblems ignores unknown fields, because nodes are upgraded before the control plane.
func (h *Handler) reportProblems(c *call) error {
	var report problem.Report
	if err := c.decodeJSON(&report, problem.MaxBytes); err != nil {
		return err
	}
	if err := h.plane.Fleet().Problems.Report(c.r.Context(), c.principal, &report); err != nil {
		return err
	}
	return c.noContent()
}
