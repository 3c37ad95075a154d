package cli

import (
	"cmp"
	"strings"

	"github.com/guardyn-edge/guardyn/api"
)

// memberCause returns the reason why a member voted against a rollout or failed its trial.
func memberCause(m api.RolloutMember) string { return cmp.Or(m.Withdrawn, m.Reason) }

// reasonText returns the rollout's reason with each shared cause printed once: "a: down; b: down"
// becomes "a, b: down".
func reasonText(r *api.Rollout) string {
	text := r.Reason + ";"
	names := make(map[string][]string)
	first := make(map[string]int)
	for _, m := range r.Members {
		cause := memberCause(m)
		if at := strings.Index(text, " "+m.Name+": "+cause+";"); cause != "" && at >= 0 {
			if names[cause] == nil || at < first[cause] {
				names[cause], first[cause] = append([]string{m.Name}, names[cause]...), at
			} else {
				names[cause] = append(names[cause], m.Name)
			}
		}
	}
	for cause, nodes := range names {
		for _, name := range nodes[1:] {
			text = strings.Replace(text, " "+name+": "+cause+";", "", 1)
		}
		text = strings.Replace(text, " "+nodes[0]+": "+cause+";", " "+strings.Join(nodes, ", ")+": "+cause+";", 1)
	}
	return strings.TrimSuffix(text, ";")
}

// shownCauses maps each cause that was printed to the first node that it was printed for.
type shownCauses map[string]string

// once returns cause, or a reference to an earlier node that had the same one.
func (s shownCauses) once(node, cause string) string {
	if first, ok := s[cause]; ok && cause != "" {
		return "same as " + first
	}
	s[cause] = node
	return cause
}
