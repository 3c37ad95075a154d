package source

import (
	"maps"
	"os"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/ext/tryfunc"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	yaml "github.com/zclconf/go-cty-yaml"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"
	"github.com/zclconf/go-cty/cty/function/stdlib"
)

// bindings holds named values that are computed when they are needed.
type bindings map[string]func() cty.Value

func unknown() cty.Value { return cty.DynamicVal }

// module is one instance of a module.
type module struct {
	config   *Config
	key, dir string
	values   map[string]bindings // by the first part of a reference, such as "local"
}

// instantiate returns an instance of the module with a path of calls.
func (c *Config) instantiate(key string, arguments bindings) *module {
	m := &module{config: c, key: key, dir: c.dirs[key]}
	top := scope{module: m}
	locals, variables, zones := bindings{}, bindings{}, bindings{}
	for _, block := range c.blocks(m.dir) {
		bound := top.bind(attributes(block.Body))
		switch {
		case block.Type == "locals":
			maps.Copy(locals, bound)
		case block.Type == "variable" && bound["default"] != nil:
			variables[block.Labels[0]] = bound["default"]
		case block.Type == "resource" && block.Labels[0] == "guardyn_zone" && bound["name"] != nil:
			zones[block.Labels[1]] = func() cty.Value { return cty.ObjectVal(map[string]cty.Value{"name": bound["name"]()}) }
		}
	}
	maps.Copy(variables, arguments)
	root := func() cty.Value { return cty.StringVal(".") }
	paths := bindings{"root": root, "module": func() cty.Value { return cty.StringVal(m.dir) }}
	m.values = map[string]bindings{"local": locals, "var": variables, "guardyn_zone": zones, "path": paths}
	return m
}

// scope is where an expression is evaluated. Whatever does not follow from the files is unknown.
type scope struct {
	*module
	// names holds "each" and the variables of the enclosing for expressions.
	names map[string]cty.Value
}

// instances returns a scope for each element of a block's for_each. There is always at least one.
func (m *module) instances(arguments hcl.Attributes) (all []scope) {
	top := scope{module: m}
	if forEach := arguments["for_each"]; forEach != nil {
		for key, value := range elements(top.evaluate(forEach.Expr)) {
			each := cty.ObjectVal(map[string]cty.Value{"key": key, "value": value})
			all = append(all, top.with("each", each))
		}
	}
	if all == nil {
		return []scope{top}
	}
	return all
}

// elements yields nothing unless v is a known collection, tuple or object.
func elements(v cty.Value) func(yield func(key, value cty.Value) bool) {
	return func(yield func(key, value cty.Value) bool) {
		if v.IsKnown() && !v.IsNull() && v.CanIterateElements() {
			v.ForEachElement(func(key, value cty.Value) (stop bool) { return !yield(key, value) })
		}
	}
}

func (s scope) with(name string, value cty.Value) scope {
	names := map[string]cty.Value{}
	maps.Copy(names, s.names)
	names[name] = value
	return scope{s.module, names}
}

// bind evaluates each attribute at most once. A value that depends on itself is unknown.
func (s scope) bind(attributes hcl.Attributes) bindings {
	bound := bindings{}
	for name, a := range attributes {
		value, started := cty.DynamicVal, false
		bound[name] = func() cty.Value {
			if !started {
				started = true
				value = s.evaluate(a.Expr)
			}
			return value
		}
	}
	return bound
}

func (s scope) text(expr hcl.Expression) (text string, known bool) {
	return textOf(s.evaluate(expr))
}

func textOf(v cty.Value) (text string, known bool) {
	if !v.IsKnown() || v.IsNull() || v.Type() != cty.String {
		return "", false
	}
	return v.AsString(), true
}

// evaluate returns the value of an expression. The parts that fail are unknown.
func (s scope) evaluate(expr hcl.Expression) cty.Value {
	v, _ := expr.Value(&hcl.EvalContext{Variables: s.variables(expr), Functions: s.functions(expr)})
	return v
}

// variables returns the values that an expression refers to.
func (s scope) variables(expr hcl.Expression) map[string]cty.Value {
	variables := map[string]cty.Value{}
	objects := map[string]map[string]cty.Value{}
	for _, reference := range expr.Variables() {
		root := reference.RootName()
		variables[root] = cty.DynamicVal
		if s.values[root] == nil || len(reference) < 2 {
			continue
		}
		step, _ := reference[1].(hcl.TraverseAttr)
		if objects[root] == nil {
			objects[root] = map[string]cty.Value{}
		}
		objects[root][step.Name] = cty.DynamicVal
		if value := s.values[root][step.Name]; value != nil {
			objects[root][step.Name] = value()
		}
	}
	for root, attributes := range objects {
		variables[root] = cty.ObjectVal(attributes)
	}
	maps.Copy(variables, s.names)
	return variables
}

// functions returns those that can produce keys, and an opaque one for each other call in expr. An
// undefined function would also hide the keys around it.
func (s scope) functions(expr hcl.Expression) map[string]function.Function {
	all := map[string]function.Function{
		"concat": stdlib.ConcatFunc, "flatten": stdlib.FlattenFunc, "lookup": stdlib.LookupFunc, "merge": stdlib.MergeFunc,
		"values": stdlib.ValuesFunc, "zipmap": stdlib.ZipmapFunc, "try": tryfunc.TryFunc,
		"jsondecode": stdlib.JSONDecodeFunc, "yamldecode": yaml.YAMLDecodeFunc,
		"toset": stdlib.MakeToFunc(cty.Set(cty.DynamicPseudoType)), "tolist": identity, "tomap": identity, "sensitive": identity,
		"file": functionOf(s.config.readFile),
	}
	node, isNative := expr.(hclsyntax.Expression)
	if !isNative {
		return all
	}
	_ = hclsyntax.VisitAll(node, func(n hclsyntax.Node) hcl.Diagnostics {
		if call, isCall := n.(*hclsyntax.FunctionCallExpr); isCall && all[call.Name] == (function.Function{}) {
			all[call.Name] = opaque
		}
		return nil
	})
	return all
}

var (
	identity = functionOf(func(v cty.Value) cty.Value { return v })
	opaque   = functionOf(func(cty.Value) cty.Value { return cty.DynamicVal })
)

// functionOf returns a function that depends only on its first argument.
func functionOf(f func(cty.Value) cty.Value) function.Function {
	return function.New(&function.Spec{
		VarParam: &function.Parameter{Type: cty.DynamicPseudoType, AllowUnknown: true, AllowNull: true, AllowDynamicType: true},
		Type:     function.StaticReturnType(cty.DynamicPseudoType),
		Impl: func(arguments []cty.Value, _ cty.Type) (cty.Value, error) {
			if len(arguments) == 0 {
				return cty.DynamicVal, nil
			}
			return f(arguments[0]), nil
		},
	})
}

func (c *Config) readFile(name cty.Value) cty.Value {
	path, known := textOf(name)
	if !known {
		return cty.DynamicVal
	}
	text, err := os.ReadFile(c.path(path))
	if err != nil {
		return cty.DynamicVal
	}
	return cty.StringVal(string(text))
}
