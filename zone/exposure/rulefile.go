package exposure

import (
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// RulesLost returns what a file does to the enabled blocks, rate limits and sign-in rules of a ruleset. It
// was probably written without the lacking ones. It has the edited ones in another form: extended,
// disabled, or with other addresses, longer lists or other parameters. A block that the file
// only widens is in neither result. All rules must be in normal form.
func RulesLost(rules, file []zone.Rule) (lacking, edited []zone.Rule) {
	// An unchanged rule is no new form of another. Otherwise one ban would stand for all bans.
	candidates := slices.DeleteFunc(slices.Clone(file), func(r zone.Rule) bool { return HasRule(rules, r) })

	var changed, widened []zone.Rule
	for i, old := range rules {
		if !refuses(old.Action) || !isEnabled(old) || HasRule(file, old) {
			continue
		}
		if wider, found := CoveringBlock(rules, i, file); found {
			widened = append(widened, wider)
		} else {
			changed = append(changed, old)
		}
	}

	for _, old := range changed {
		extends := func(r zone.Rule) bool {
			return r.Action == old.Action && strings.Contains(r.Expression, old.Expression)
		}
		if slices.ContainsFunc(candidates, extends) {
			edited = append(edited, old)
			continue
		}
		at := slices.IndexFunc(candidates, func(r zone.Rule) bool {
			// A longer list of bans is the new form of the shorter one, and not of a second list too.
			return r.Action == old.Action && !HasRule(widened, r) && updates(r.Expression, old.Expression)
		})
		if at < 0 {
			lacking = append(lacking, old)
			continue
		}
		edited = append(edited, old)
		candidates = slices.Delete(candidates, at, at+1)
	}
	return lacking, edited
}

// CoveringBlock returns a rule of file that provably blocks every request that the block rules[at] does,
// with the same response. For example, `http.path in ["/x", "/y"]` covers `http.path == "/x"`.
// It finds none for a rule with another action.
func CoveringBlock(rules []zone.Rule, at int, file []zone.Rule) (_ zone.Rule, found bool) {
	old := rules[at]
	if old.Action != zone.ActionBlock {
		return zone.Rule{}, false
	}
	for _, r := range file {
		if !isEnabled(r) {
			continue
		}
		if Exempts(r.Action) && !HasRule(rules[:at], r) { // it may take requests from all later rules
			break
		}
		isSameResponse := r.Action == old.Action && reflect.DeepEqual(r.Parameters, old.Parameters)
		if isSameResponse && conditionOf(&old).implies(conditionOf(&r)) {
			return r, true
		}
	}
	return zone.Rule{}, false
}

// HasRule reports whether rules have r with any description.
func HasRule(rules []zone.Rule, r zone.Rule) bool {
	return slices.ContainsFunc(rules, func(other zone.Rule) bool {
		isSame := other.Expression == r.Expression && other.Action == r.Action && isEnabled(other) == isEnabled(r)
		return isSame && reflect.DeepEqual(other.Parameters, r.Parameters)
	})
}

func isEnabled(r zone.Rule) bool { return r.Enabled == nil || *r.Enabled }

// These match literals in the normal form of an expression.
var (
	addressLiteral = regexp.MustCompile(`\b(ip|cidr)\("[^"]*"\)`)
	listLiteral    = regexp.MustCompile(` in \[("(\\.|[^"\\])*"|[^\]"])*\]`)
	valueLiteral   = regexp.MustCompile(`"(\\.|[^"\\])*"|\d+`)
)

// updates reports whether an expression is the old one with other addresses or longer lists.
func updates(expression, old string) bool {
	expression = addressLiteral.ReplaceAllString(expression, "address")
	old = addressLiteral.ReplaceAllString(old, "address")
	if listLiteral.ReplaceAllString(expression, " in list") != listLiteral.ReplaceAllString(old, " in list") {
		return false
	}

	oldLists := listLiteral.FindAllString(old, -1)
	for i, list := range listLiteral.FindAllString(expression, len(oldLists)) {
		if gains(valueLiteral.FindAllString(list, -1), valueLiteral.FindAllString(oldLists[i], -1)) {
			return false
		}
	}
	return true
}
