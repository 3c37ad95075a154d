package source

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/terraform-plugin-go/tftypes"
	"github.com/zclconf/go-cty/cty"
)

// UnknownKey is a key of a nested object that the resource's type lacks.
type UnknownKey struct {
	File     string
	Line     int
	Resource string // such as guardyn_site.www
	Object   string // such as paths[*].auth
	Key      string
	Allowed  string // the object's keys
}

func (k UnknownKey) String() string {
	return fmt.Sprintf("%s:%d: %s has no key %q in %s. Correct or remove it. The keys are: %s.", k.File, k.Line, k.Resource, k.Key, k.Object, k.Allowed)
}

// UnknownKeys checks the resources that have one of the types. It finds the keys that are written in
// a resource, and those of the values that are certain to reach it if the command line sets no variable.
func (c *Config) UnknownKeys(types map[string]tftypes.Object) []UnknownKey {
	variables := bindings{}
	// Later files take precedence.
	for _, file := range slices.Concat(c.files(".", "terraform.tfvars"), c.files(".", "*.auto.tfvars")) {
		for name, a := range attributes(c.parse(file)) {
			variables[name] = literal(a)
		}
	}
	found := findings{}
	c.resources(c.instantiate("", variables), func(m *module, b block) {
		for name, a := range b.arguments {
			t := types[b.labels[0]].AttributeTypes[name]
			if !hasObjects(t) {
				continue
			}
			at := place{found: found, resource: strings.Join(b.labels, "."), path: name, typ: t}
			for _, s := range m.instances(b.arguments) {
				at.checkExpression(s, a.Expr)
			}
		}
	})
	return slices.SortedFunc(maps.Values(found), func(a, b UnknownKey) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.String(), b.String()))
	})
}

// findings holds the first occurrence of each mistake, by the same value without its line.
type findings map[UnknownKey]UnknownKey

func (f findings) add(k UnknownKey) {
	mistake := k
	mistake.Line = 0
	if _, seen := f[mistake]; !seen {
		f[mistake] = k
	}
}

func hasObjects(t tftypes.Type) bool {
	if element := elementType(t); element != nil {
		return hasObjects(element)
	}
	_, isObject := t.(tftypes.Object)
	return isObject
}

// elementType returns nil unless t is a list or a map.
func elementType(t tftypes.Type) tftypes.Type {
	switch t := t.(type) {
	case tftypes.List:
		return t.ElementType
	case tftypes.Map:
		return t.ElementType
	}
	return nil
}

// place is a part of a resource.
type place struct {
	found          findings
	resource, path string
	typ            tftypes.Type
	unused         bool // the expression's value may not get here, so only the keys written in it count
}

func (p place) asUnused() place {
	p.unused = true
	return p
}

// enter returns the place of an element or attribute, and records a key that the type lacks. A null
// value is exempt, because dropping it loses nothing. The result has no type if there is nothing to check.
func (p place) enter(key cty.Value, isNull bool, written hcl.Range) place {
	inner := p
	object, isObject := p.typ.(tftypes.Object)
	if !isObject {
		inner.path, inner.typ = p.path+"[*]", elementType(p.typ)
		return inner
	}
	name, known := textOf(key)
	inner.path, inner.typ = p.path+"."+name, object.AttributeTypes[name]
	if known && inner.typ == nil && !isNull {
		allowed := strings.Join(slices.Sorted(maps.Keys(object.AttributeTypes)), ", ")
		p.found.add(UnknownKey{written.Filename, written.Start.Line, p.resource, p.path, name, allowed})
	}
	return inner
}

// checkExpression follows the syntax where it can. That finds the line of a key, and does not depend on
// values that are unknown.
func (p place) checkExpression(s scope, expr hcl.Expression) {
	if !hasObjects(p.typ) {
		return
	}
	switch e := expr.(type) {
	case *hclsyntax.ParenthesesExpr:
		p.checkExpression(s, e.Expression)
	case *hclsyntax.ObjectConsExpr:
		for _, item := range e.Items {
			constant, isConstant := item.ValueExpr.(*hclsyntax.LiteralValueExpr)
			isNull := isConstant && constant.Val.IsNull()
			p.enter(s.evaluate(item.KeyExpr), isNull, item.KeyExpr.Range()).checkExpression(s, item.ValueExpr)
		}
	case *hclsyntax.TupleConsExpr:
		for _, element := range e.Exprs {
			p.enter(cty.DynamicVal, false, e.Range()).checkExpression(s, element)
		}
	case *hclsyntax.ConditionalExpr:
		condition := s.evaluate(e.Condition)
		p.checkBranch(s, condition, cty.True, e.TrueResult)
		p.checkBranch(s, condition, cty.False, e.FalseResult)
	case *hclsyntax.ForExpr:
		if !e.Group {
			p.enter(cty.DynamicVal, false, e.Range()).checkExpression(s.constants(), e.ValExpr)
		}
		p.checkResult(s, e)
	case *hclsyntax.FunctionCallExpr:
		if !e.ExpandFinal {
			p.checkArguments(s, e)
		}
		p.checkResult(s, e)
	default:
		p.checkResult(s, e)
	}
}

// checkBranch checks the result that a conditional has if its condition is selector.
func (p place) checkBranch(s scope, condition, selector cty.Value, result hcl.Expression) {
	switch {
	case !condition.IsKnown():
		p.checkExpression(s.constants(), result)
	case condition.RawEquals(selector):
		p.checkExpression(s, result)
	default:
		p.asUnused().checkExpression(s, result)
	}
}

// checkArguments checks the arguments of the functions whose result has the same type.
func (p place) checkArguments(s scope, call *hclsyntax.FunctionCallExpr) {
	for i, argument := range call.Args {
		switch call.Name {
		case "concat":
			p.checkExpression(s, argument)
		case "merge":
			if i < len(call.Args)-1 { // a later argument may replace its parts
				p.asUnused().checkExpression(s, argument)
			} else {
				p.checkExpression(s, argument)
			}
		case "try", "coalesce":
			v, ok := s.try(argument)
			skipsNull := call.Name == "coalesce" && v.IsNull()
			if !ok || skipsNull {
				p.asUnused().checkExpression(s, argument)
				continue
			}
			p.checkExpression(s, argument)
			p = p.asUnused() // the rest are fallbacks
		}
	}
}

func (p place) checkResult(s scope, expr hcl.Expression) {
	if !p.unused {
		p.checkValue(s.evaluate(expr), expr.Range())
	}
}

func (p place) checkValue(v cty.Value, written hcl.Range) {
	if !hasObjects(p.typ) {
		return
	}
	for key, element := range elements(v) {
		p.enter(key, element.IsNull(), written).checkValue(element, written)
	}
}
