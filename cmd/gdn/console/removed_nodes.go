package console

import (
	"regexp"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
)

// The API reports a removed node by its ID, because its name is no longer stored.
const removedNode = "removed node "

var uuid = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// removedNodes maps the IDs of removed nodes to their labels.
type removedNodes map[string]string

func (n removedNodes) add(members []client.RolloutMember) {
	for _, m := range members {
		if m.Name == m.ID {
			n[m.ID] = removedNode + m.ID[max(len(m.ID)-6, 0):] // IDs start with a timestamp
		}
	}
}

func (n removedNodes) relabel(texts ...*string) {
	for _, text := range texts {
		*text = uuid.ReplaceAllStringFunc(*text, func(id string) string { return pick(n[id] != "", n[id], id) })
	}
}

func isRemoved(m client.RolloutMember) bool { return strings.HasPrefix(m.Name, removedNode) }

// labelRemovedNodes replaces the IDs of removed members in a rollout and its evidence.
func labelRemovedNodes(ro *client.Rollout) {
	n := removedNodes{}
	if n.add(ro.Members); len(n) == 0 {
		return
	}
	n.relabel(&ro.Reason)
	for i := range ro.Members {
		m := &ro.Members[i]
		n.relabel(&m.Name, &m.Reason, &m.Withdrawn)
	}
	missing := func(nodes []client.MissingNode) {
		for i := range nodes {
			n.relabel(&nodes[i].Node)
		}
	}
	if i := ro.Evidence.Impact; i != nil {
		missing(i.Missing)
	}
	if t := ro.Evidence.Trial; t != nil {
		missing(t.Missing)
	}
	if b := ro.Evidence.Bake; b != nil && b.Health != nil {
		missing(b.Health.Missing)
	}
}

// labelRemovedNodesInReasons does the same for a listing, which has no members. It reads a rollout
// only if its reason has an ID that is not yet explained.
func labelRemovedNodesInReasons(r *request, all []client.Rollout) {
	n := removedNodes{}
	for i := range all {
		if n.relabel(&all[i].Reason); !uuid.MatchString(all[i].Reason) {
			continue
		}
		if ro, err := r.api.Rollout(r.ctx, all[i].ID); err == nil { // the ID is shown otherwise
			n.add(ro.Members)
			n.relabel(&all[i].Reason)
		}
	}
}
