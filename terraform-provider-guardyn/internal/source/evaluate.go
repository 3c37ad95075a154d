package source

import (
	"maps"
	"sync"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/ext/typeexpr"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
)

// bindings holds named values that are computed when they are needed.
type bindings map[string]func() cty.Value

// module is one instance of a module.
type module struct {
	config   *Config
	key, dir string
	values   map[string]bindings // by the first part of a reference, such as "local"
	// withoutInputs returns the module with unknown variables. What is known there holds for any input.
	withoutInputs func() *module
}

// instantiate returns an instance of the module with a path of calls.
func (c *Config) instantiate(key string, arguments bindings) *module {
	variables := bindings{}
	for _, b := range c.blocks(c.dirs[key]) {
		if b.kind == "variable" {
			variables[b.labels[0]] = variable(b.arguments, arguments[b.labels[0]])
		}
	}
	return c.newModule(key, variables)
}

func (c *Config) newModule(key string, variables bindings) *module {
	m := &module{config: c, key: key, dir: c.dirs[key]}
	m.withoutInputs = sync.OnceValue(func() *module { return c.newModule(key, nil) })
	top := scope{module: m}
	var locals bindings
	zones := bindings{}
	for _, b := range c.blocks(m.dir) {
		switch {
		case b.kind == "locals":
			locals = top.bind(b.arguments)
		case b.kind == "resource" && b.labels[0] == "guardyn_zone" && b.arguments["name"] != nil:
			name := top.bind(b.arguments)["name"]
			zones[b.labels[1]] = func() cty.Value { return cty.ObjectVal(map[string]cty.Value{"name": name()}) }
		}
	}
	root := func() cty.Value { return cty.StringVal(".") }
	paths := bindings{"root": root, "module": func() cty.Value { return cty.StringVal(m.dir) }}
	m.values = map[string]bindings{"local": locals, "var": variables, "guardyn_zone": zones, "path": paths}
	return m
}

// variable returns the value of a declared variable. given is nil if it has no argument.
func variable(declaration hcl.Attributes, given func() cty.Value) func() cty.Value {
	if given == nil {
		given = literal(declaration["default"])
	}
	if declaration["type"] == nil {
		return given
	}
	// A type can drop keys on purpose, and those never reach a resource.
	return once(func() cty.Value {
		t, defaults, problems := typeexpr.TypeConstraintWithDefaults(declaration["type"].Expr)
		if problems.HasErrors() {
			return cty.DynamicVal
		}
		v := given()
		if defaults != nil {
			v = defaults.Apply(v)
		}
		v, err := convert.Convert(v, t)
		if err != nil {
			return cty.DynamicVal
		}
		return v
	})
}

// literal returns the value of an attribute that cannot have references. It is unknown if a is nil.
func literal(a *hcl.Attribute) func() cty.Value {
	return once(func() cty.Value {
		if a == nil {
			return cty.DynamicVal
		}
		v, _ := a.Expr.Value(nil)
		return v
	})
}

// once computes a value at most once. One that depends on itself is unknown.
func once(compute func() cty.Value) func() cty.Value {
	value, started := cty.DynamicVal, false
	return func() cty.Value {
		if !started {
			started = true
			value = compute()
		}
		return value
	}
}

// scope is where an expression is evaluated. Whatever does not follow from the files is unknown.
type scope struct {
	*module
	// names holds "each" and the variables of the enclosing for expressions.
	names map[string]cty.Value
}

// constants returns the scope for an expression that may be unused. An input can have another shape
// in that case, so only what no input affects is known.
func (s scope) constants() scope { return scope{module: s.withoutInputs()} }

// instances returns a scope for each element of a block's for_each. There is always at least one.
func (m *module) instances(arguments hcl.Attributes) (all []scope) {
	top := scope{module: m}
	switch count, forEach := arguments["count"], arguments["for_each"]; {
	case forEach != nil:
		for key, value := range elements(top.evaluate(forEach.Expr)) {
			each := cty.ObjectVal(map[string]cty.Value{"key": key, "value": value})
			all = append(all, top.with("each", each))
		}
	case count == nil || isPositive(top.evaluate(count.Expr)):
		all = []scope{top}
	}
	if all == nil {
		return []scope{top.constants()}
	}
	return all
}

func isPositive(v cty.Value) bool {
	return isPresent(v) && v.Type() == cty.Number && v.AsBigFloat().Sign() > 0
}

func isPresent(v cty.Value) bool { return v.IsKnown() && !v.IsNull() }

// elements yields nothing unless v is a known collection, tuple or object.
func elements(v cty.Value) func(yield func(key, value cty.Value) bool) {
	return func(yield func(key, value cty.Value) bool) {
		if isPresent(v) && v.CanIterateElements() {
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

func (s scope) bind(attributes hcl.Attributes) bindings {
	bound := bindings{}
	for name, a := range attributes {
		bound[name] = once(func() cty.Value { return s.evaluate(a.Expr) })
	}
	return bound
}

func textOf(v cty.Value) (text string, known bool) {
	if !isPresent(v) || v.Type() != cty.String {
		return "", false
	}
	return v.AsString(), true
}

// evaluate returns the value of an expression. The parts that fail are unknown.
func (s scope) evaluate(expr hcl.Expression) cty.Value {
	v, _ := s.try(expr)
	return v
}

func (s scope) try(expr hcl.Expression) (v cty.Value, ok bool) {
	v, problems := expr.Value(&hcl.EvalContext{Variables: s.variables(expr), Functions: s.config.functions(expr)})
	return v, !problems.HasErrors()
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
