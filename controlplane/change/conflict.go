package change

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// maxInvalidText limits the validation error in the description of a conflict.
const maxInvalidText = 200

// ConflictOf names the first part of current that keeps e from fitting.
func ConflictOf(e Edit, current Value) string {
	_, conflicts, _ := e.merge(current) // an item that cannot be decoded conflicts as a whole
	if len(conflicts) == 0 {
		return e.Item.String()
	}
	return NameOf(conflicts[0])
}

// CauseOfConflict describes the later edit that prevents the revert of an edit, as in "has replaced
// rule 2 of ruleset custom".
func CauseOfConflict(inverse Edit, current Value) string {
	replaced := "has replaced " + ConflictOf(inverse, current)
	_, conflicts, _ := inverse.merge(current)
	z, err := inverse.alone(current)
	if err != nil || len(conflicts) == 0 {
		return replaced
	}
	if first := conflicts[0]; first.StateIn(z) != zonediff.Live {
		if first.Object.Kind == zonediff.Ruleset && first.After == nil && len(first.Path) == 1 {
			return "has put another rule in the place of the removed " + NameOf(first)
		}
		return replaced
	}
	why := fmt.Sprint(conflicts.WhyInvalid(conflicts[0].Object.In(z)))
	why = safetext.Clip(safetext.Visible(why), maxInvalidText)
	return fmt.Sprintf("relies on %s, and would be invalid without it (%s)", NameOf(conflicts[0]), why)
}

// fileCommands holds the commands whose show and set exchange a whole object, by its kind.
var fileCommands = map[string]string{
	kinds.Ruleset.ID: "rules", kinds.List.ID: "list", kinds.Pool.ID: "pool", kinds.LoadBalancer.ID: "balancer", kinds.CachePolicy.ID: "cache",
}

// RepairAdvice returns instructions for correcting an item directly, which keeps later changes.
func RepairAdvice(name zone.Name, item Item) string {
	const advice = "to correct it by hand, publish the value that you want"
	command, ok := fileCommands[item.Kind]
	if !ok {
		return advice
	}
	object := name.String()
	if !zonediff.Object(item).IsSingleton() {
		object += " " + item.Name
	}
	return fmt.Sprintf("%s (gdn %[2]s show %[3]s > FILE, edit it, gdn %[2]s set %[3]s FILE --now)", advice, command, object)
}
