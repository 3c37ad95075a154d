package console

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
	"github.com/guardyn-edge/guardyn/internal/syntax/expr"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	addressField = "ip.src"
	// listOperator, followed by the name of a list, is the operator that looks a field up in it.
	listOperator = "list:"
)

// conditionFields holds alternating variables and labels.
var conditionFields = []string{
	"http.path", "Path", "http.host", "Host", "http.method", "Method", "http.query", "Query string", "http.scheme", "Scheme",
	"http.headers", "Header", "http.cookies", "Cookie", "http.query_params", "Query parameter", addressField, "Client address",
}

// namedFields are the variables that need a name.
var namedFields = []string{"http.headers", "http.cookies", "http.query_params"}

// textOperators holds a label and a format that takes the field and the quoted value.
var textOperators = [][2]string{
	{"is", "%s == %s"},
	{"contains", "%s.contains(%s)"},
	{"starts with", "%s.startsWith(%s)"},
	{"ends with", "%s.endsWith(%s)"},
	{"matches the wildcard", "glob(%s, %s)"},
	{"matches the regular expression", "%s.matches(%s)"},
}

// ruleBuilder adds one condition at a time to the expression of a rule form. It needs no script.
type ruleBuilder struct {
	field, name, operator, value string
	or, negate                   bool
	lists                        []client.Object[client.ListSummary]
}

// addTo inserts the builder after the form's first section.
func (b *ruleBuilder) addTo(f *form.Form) {
	operators := form.Bind("if_operator", "Operator", &b.operator)
	for _, o := range textOperators {
		operators.Choose(o[0], o[0])
	}
	for _, l := range b.lists {
		operators.Choose(listOperator+l.Name, "is in the list "+l.Name)
	}
	f.Sections = slices.Insert(f.Sections, 1, &form.Section{
		Title: "Build the expression", Help: "Each condition is joined to the whole expression above. Nothing is saved yet.", Button: "Add condition",
		Fields: []*form.Field{
			form.Bind("if_field", "Field", &b.field).Choose(conditionFields...),
			form.Bind("if_name", "Name of the header, cookie or parameter", &b.name),
			operators,
			form.Bind("if_value", "Value", &b.value).Hint("Without quotes. An address can be a prefix."),
			form.Bind("if_or", "Join with", &b.or).Choose("", "and", "on", "or"),
			form.Bind("if_negate", "Match if this condition is false", &b.negate),
		},
	})
}

// apply handles a submission that adds a condition, and reports whether this is one. So is an attempt
// to save with a condition filled in, which would otherwise be lost.
func (b *ruleBuilder) apply(r *request, f *form.Form) bool {
	in := r.PostForm
	typed := in.Get("if_name")+in.Get("if_value") != "" || strings.HasPrefix(in.Get("if_operator"), listOperator)
	if !r.posted(f.ID) || !in.Has(form.SectionButton) && !typed {
		return false
	}
	f.Revision = in.Get("revision") // saving must still detect a conflict
	f.Read(in)
	for _, field := range f.Fields() {
		field.Error = nil // the rule need not be complete yet
	}
	condition, blame, err := b.condition()
	if err != nil {
		f.Reject(blame, err)
		return true
	}
	target := f.Field("expression")
	target.Value, target.Focus = joinCondition(target.Value, condition, b.or), true
	for _, name := range []string{"if_name", "if_operator", "if_value", "if_negate"} {
		f.Field(name).Value = ""
	}
	if !in.Has(form.SectionButton) {
		f.Reject("expression", errors.New("the condition below was added, and nothing is saved yet; check the expression and save again"))
	}
	return true
}

// condition returns the CEL text, or an error and the field that causes it. Go's quoting of valid
// UTF-8 is a subset of CEL's.
func (b *ruleBuilder) condition() (text, blame string, err error) {
	subject := b.field
	if subject == "http.headers" {
		b.name = strings.ToLower(b.name)
	} else if subject == "http.method" && b.operator == "is" {
		b.value = strings.ToUpper(b.value)
	}
	switch named := slices.Contains(namedFields, b.field); {
	case slices.Index(conditionFields, b.field)%2 != 0:
		return "", "if_field", errors.New("choose a field")
	case named && b.name == "":
		return "", "if_name", form.ErrRequired
	case !named && b.name != "":
		return "", "if_name", errors.New("only a header, cookie or query parameter has a name; clear it or choose another field")
	case !utf8.ValidString(b.name + b.value):
		return "", "if_value", errors.New("the text is not UTF-8")
	case named:
		subject += "[" + strconv.Quote(b.name) + "]"
	}
	list, inList := strings.CutPrefix(b.operator, listOperator)
	operator := slices.IndexFunc(textOperators, func(o [2]string) bool { return o[0] == b.operator })
	switch {
	case inList && b.value != "":
		return "", "if_value", errors.New("a list takes no value; clear it or choose another operator")
	case inList:
		if err := b.checkList(expr.ListRef{Name: list, IsAddr: b.field == addressField}); err != nil {
			return "", "if_operator", err
		}
		text = fmt.Sprintf("in_list(%s, %q)", subject, list)
	case operator < 0, operator > 0 && b.field == addressField:
		return "", "if_operator", errors.New(`for this field, choose "is" or a list`)
	case b.field == addressField:
		if _, err := netip.ParseAddr(b.value); err == nil {
			text = fmt.Sprintf("%s == ip(%q)", subject, b.value)
		} else if _, err := netip.ParsePrefix(b.value); err == nil {
			text = fmt.Sprintf("cidr(%q).contains(%s)", b.value, subject)
		} else {
			return "", "if_value", errors.New("enter an address or a prefix, such as 192.0.2.0/24")
		}
	case operator > 0 && b.value == "":
		return "", "if_value", form.ErrRequired
	default:
		text = fmt.Sprintf(textOperators[operator][1], subject, strconv.Quote(b.value))
	}
	if b.negate {
		text = "!(" + text + ")"
	}
	if _, err := expr.Check(text, expr.Bool); err != nil {
		return "", "if_value", fmt.Errorf("%s is not valid: %v", excerpt(text), err) // not wrapped: its position is not in the field
	}
	return text, "", nil
}

// checkList reports why an expression cannot use a list.
func (b *ruleBuilder) checkList(ref expr.ListRef) error {
	var names []string
	for _, l := range b.lists {
		if (l.Value.Kind == zone.ListIP) == ref.IsAddr {
			names = append(names, l.Name)
		}
	}
	return checkExists(pick(ref.IsAddr, "IP list", "list of host names or strings"), ref.Name, names)
}

// joinCondition appends a condition so that it applies to the whole expression.
func joinCondition(expression, condition string, or bool) string {
	if expression = strings.TrimSpace(expression); expression == "" {
		return condition
	}
	// These tests also match inside a string, where they only add harmless punctuation.
	if strings.Contains(expression[strings.LastIndex(expression, "\n")+1:], "//") {
		expression += "\n" // ends a comment
	}
	if strings.Contains(expression, "?") || !or && strings.Contains(expression, "||") {
		expression = "(" + expression + ")"
	}
	return expression + pick(or, " || ", " && ") + condition
}
