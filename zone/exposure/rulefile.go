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
// disabled, or with other addresses, longer lists or other parameters. All rules must be in normal form.
func RulesLost(rules, file []zone.Rule) (lacking, edited []zone.Rule) {
	// An unchanged rule is no new form of another. Otherwise one ban would stand for all bans.
	candidates := slices.DeleteFunc(slices.Clone(file), func(r zone.Rule) bool { return HasRule(rules, r) })

	for _, old := range rules {
		if !refuses(old.Action) || !isEnabled(old) || HasRule(file, old) {
			continue
		}
		extends := func(r zone.Rule) bool {
			return r.Action == old.Action && strings.Contains(r.Expression, old.Expression)
		}
		if slices.ContainsFunc(candidates, extends) {
			edited = append(edited, old)
			continue
		}
		at := slices.IndexFunc(candidates, func(r zone.Rule) bool {
			return r.Action == old.Action && updates(r.Expression, old.Expression)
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
