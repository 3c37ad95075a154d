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
// the files, or in files that they decode, but not those that only Terraform can compute.
func (c *Config) UnknownKeys(types map[string]tftypes.Object) []UnknownKey {
	variables := bindings{}
	literals := scope{module: &module{config: c}}
	// Later files take precedence.
	for _, body := range slices.Concat(c.parse(".", "terraform.tfvars"), c.parse(".", "*.auto.tfvars")) {
		maps.Copy(variables, literals.bind(attributes(body)))
	}
	found := map[UnknownKey]bool{}
	c.resources(c.instantiate("", variables), func(m *module, block *hcl.Block) {
		arguments := attributes(block.Body)
		for name, t := range types[block.Labels[0]].AttributeTypes {
			if arguments[name] == nil || !hasObjects(t) {
				continue
			}
			at := place{found: found, resource: strings.Join(block.Labels, "."), path: name, typ: t}
			for _, s := range m.instances(arguments) {
				at.checkExpression(s, arguments[name].Expr)
			}
		}
	})
	return slices.SortedFunc(maps.Keys(found), func(a, b UnknownKey) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.String(), b.String()))
	})
}

func hasObjects(t tftypes.Type) bool {
	_, isObject := t.(tftypes.Object)
	return isObject || elementType(t) != nil && hasObjects(elementType(t))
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
	found          map[UnknownKey]bool
	resource, path string
	typ            tftypes.Type
}

// enter returns the place of an element or attribute, and records a key that the type lacks. The
// result has no type if there is nothing to check.
func (p place) enter(key cty.Value, written hcl.Range) place {
	object, isObject := p.typ.(tftypes.Object)
	if !isObject {
		return place{p.found, p.resource, p.path + "[*]", elementType(p.typ)}
	}
	name, known := textOf(key)
	if known && object.AttributeTypes[name] == nil {
		allowed := strings.Join(slices.Sorted(maps.Keys(object.AttributeTypes)), ", ")
		p.found[UnknownKey{written.Filename, written.Start.Line, p.resource, p.path, name, allowed}] = true
	}
	return place{p.found, p.resource, p.path + "." + name, object.AttributeTypes[name]}
}

// combiners lists the functions whose result has the type of their arguments.
var combiners = []string{"merge", "concat", "coalesce", "try"}

// checkExpression follows the syntax where it can. That finds the line of a key, and does not depend on
// values that are unknown.
func (p place) checkExpression(s scope, expr hcl.Expression) {
	if !hasObjects(p.typ) {
		return
	}
	switch e := expr.(type) {
	case *hclsyntax.ParenthesesExpr:
		p.checkExpression(s, e.Expression)
		return
	case *hclsyntax.ConditionalExpr:
		p.checkExpression(s, e.TrueResult)
		p.checkExpression(s, e.FalseResult)
		return
	case *hclsyntax.ObjectConsExpr:
		for _, item := range e.Items {
			p.enter(s.evaluate(item.KeyExpr), item.KeyExpr.Range()).checkExpression(s, item.ValueExpr)
		}
		return
	case *hclsyntax.TupleConsExpr:
		for _, element := range e.Exprs {
			p.enter(cty.DynamicVal, e.Range()).checkExpression(s, element)
		}
		return
	case *hclsyntax.FunctionCallExpr:
		if slices.Contains(combiners, e.Name) && !e.ExpandFinal {
			for _, argument := range e.Args {
				p.checkExpression(s, argument)
			}
			return
		}
	case *hclsyntax.ForExpr:
		if !s.evaluate(e).IsKnown() && !e.Group {
			body := s.with(e.KeyVar, cty.DynamicVal).with(e.ValVar, cty.DynamicVal)
			p.enter(cty.DynamicVal, e.Range()).checkExpression(body, e.ValExpr)
			return
		}
	}
	p.checkValue(s.evaluate(expr), expr.Range())
}

func (p place) checkValue(v cty.Value, written hcl.Range) {
	if !hasObjects(p.typ) {
		return
	}
	for key, element := range elements(v) {
		p.enter(key, written).checkValue(element, written)
	}
}
