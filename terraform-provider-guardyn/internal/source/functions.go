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

// builtins holds the functions that usually produce or select keys. Each must return what Terraform's
// does, or an unknown value.
var builtins = map[string]function.Function{
	"can":        tryfunc.CanFunc,
	"concat":     stdlib.ConcatFunc,
	"contains":   stdlib.ContainsFunc,
	"flatten":    stdlib.FlattenFunc,
	"jsondecode": stdlib.JSONDecodeFunc,
	"keys":       stdlib.KeysFunc,
	"length":     functionOf(1, length),
	"lookup":     functionOf(3, lookup),
	"merge":      stdlib.MergeFunc,
	"sensitive":  functionOf(1, func(arguments []cty.Value) cty.Value { return arguments[0] }),
	"tolist":     stdlib.MakeToFunc(cty.List(cty.DynamicPseudoType)),
	"tomap":      stdlib.MakeToFunc(cty.Map(cty.DynamicPseudoType)),
	"toset":      stdlib.MakeToFunc(cty.Set(cty.DynamicPseudoType)),
	"try":        tryfunc.TryFunc,
	"values":     stdlib.ValuesFunc,
	"yamldecode": yaml.YAMLDecodeFunc,
	"zipmap":     stdlib.ZipmapFunc,
}

var opaque = functionOf(0, func([]cty.Value) cty.Value { return cty.DynamicVal })

// functions returns the known functions, and an opaque one for each other call in expr. An undefined
// function would also hide the keys around it.
func (c *Config) functions(expr hcl.Expression) map[string]function.Function {
	all := maps.Clone(builtins)
	all["file"] = functionOf(1, c.readFile)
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

// functionOf returns a function whose result is unknown unless it has count arguments.
func functionOf(count int, f func(arguments []cty.Value) cty.Value) function.Function {
	return function.New(&function.Spec{
		VarParam: &function.Parameter{Type: cty.DynamicPseudoType, AllowUnknown: true, AllowNull: true, AllowDynamicType: true},
		Type:     function.StaticReturnType(cty.DynamicPseudoType),
		Impl: func(arguments []cty.Value, _ cty.Type) (cty.Value, error) {
			if len(arguments) != count {
				return cty.DynamicVal, nil
			}
			return f(arguments), nil
		},
	})
}

func length(arguments []cty.Value) cty.Value {
	v := arguments[0]
	if !isPresent(v) || !v.CanIterateElements() {
		return cty.DynamicVal
	}
	return cty.NumberIntVal(int64(v.LengthInt()))
}

// lookup differs from the one in stdlib by accepting null as the default.
func lookup(arguments []cty.Value) cty.Value {
	from := arguments[0]
	key, known := textOf(arguments[1])
	hasKeys := from.Type().IsObjectType() || from.Type().IsMapType()
	if !known || !hasKeys || !isPresent(from) {
		return cty.DynamicVal
	}
	if v, found := from.AsValueMap()[key]; found {
		return v
	}
	return arguments[2]
}

func (c *Config) readFile(arguments []cty.Value) cty.Value {
	name, known := textOf(arguments[0])
	if !known {
		return cty.DynamicVal
	}
	text, err := os.ReadFile(c.path(name))
	if err != nil {
		return cty.DynamicVal
	}
	return cty.StringVal(string(text))
}
