package expr

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"
	"sync"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/parser"
)

// Limits on a single expression.
const (
	// MaxSource is the maximum source length in code points.
	MaxSource = 8192
	// MaxNodes is the maximum number of syntax tree nodes after macro expansion.
	MaxNodes = 2000
	// MaxDepth is the maximum nesting depth.
	MaxDepth = 64
	// MaxCost is the maximum estimated cost for the largest request. One unit is roughly one
	// evaluation step or ten bytes of string scanning.
	MaxCost = 1_000_000
)

// Internal names used by the in_list macro. They are not valid identifiers, so expressions cannot
// refer to them.
const (
	listsVariable  = "@lists"
	inListFunction = "@in_list"
)

// Types added to the standard CEL environment.
var (
	addrType   = cel.OpaqueType("ip")
	prefixType = cel.OpaqueType("cidr")
	listsType  = cel.OpaqueType("lists")
)

// environment is made once and never changes.
var environment = sync.OnceValues(func() (*cel.Env, error) { return cel.NewEnv(options()...) })

// Env returns the shared, immutable CEL environment for rules.
func Env() (*cel.Env, error) { return environment() }

// options returns the limits, variables and functions added to CEL's standard library.
func options() []cel.EnvOption {
	str, boolean := cel.StringType, cel.BoolType
	fields := cel.MapType(str, str)
	two := []*cel.Type{str, str}
	return []cel.EnvOption{
		cel.EnableMacroCallTracking(),
		cel.ParserExpressionSizeLimit(MaxSource),
		cel.ParserRecursionLimit(MaxDepth),
		cel.ExpressionNestingDepthLimit(MaxDepth),
		cel.ExpressionNodeLimit(MaxNodes),
		cel.Macros(cel.GlobalMacro("in_list", 2, expandInList,
			cel.MacroDocs("whether a value is in a list of the zone"),
			cel.MacroExamples(`in_list(ip.src, "office")`))),
		cel.ASTValidators(literalValidator{}),

		cel.Variable("http.host", str), cel.Variable("http.method", str), cel.Variable("http.path", str),
		cel.Variable("http.query", str), cel.Variable("http.uri", str), cel.Variable("http.scheme", str),
		cel.Variable("http.version", str), cel.Variable("http.headers", fields), cel.Variable("http.cookies", fields),
		cel.Variable("ip.src", addrType), cel.Variable("tls.sni", str), cel.Variable("tls.version", str),
		cel.Variable("zone.name", str), cel.Variable(listsVariable, listsType),
		cel.Variable("http.raw_host", str), cel.Variable("http.raw_path", str),
		cel.Variable("http.raw_query", str), cel.Variable("http.raw_uri", str), cel.Variable("http.query_params", fields),
		cel.Variable("http.status", cel.IntType), cel.Variable("http.cache_status", str), cel.Variable("http.from_file", boolean),

		cel.Function("ip", cel.Overload("ip_string", []*cel.Type{str}, addrType,
			cel.UnaryBinding(func(v ref.Val) ref.Val {
				a, err := parseAddr(text(v))
				if err != nil {
					return types.WrapErr(err)
				}
				return Addr{a}
			}))),
		cel.Function("cidr", cel.Overload("cidr_string", []*cel.Type{str}, prefixType,
			cel.UnaryBinding(func(v ref.Val) ref.Val {
				p, err := parsePrefix(text(v))
				if err != nil {
					return types.WrapErr(err)
				}
				return Prefix{p}
			}))),
		cel.Function("contains",
			cel.MemberOverload("cidr_contains_ip", []*cel.Type{prefixType, addrType}, boolean,
				cel.BinaryBinding(func(p, a ref.Val) ref.Val {
					return types.Bool(p.(Prefix).Contains(a.(Addr).Addr))
				})),
			cel.Overload("contains_string_string", two, boolean, onStrings(strings.Contains))),
		cel.Function("starts_with", cel.Overload("starts_with_string_string", two, boolean, onStrings(strings.HasPrefix))),
		cel.Function("ends_with", cel.Overload("ends_with_string_string", two, boolean, onStrings(strings.HasSuffix))),
		cel.Function("glob", cel.Overload("glob_string_string", two, boolean, onStrings(globMatch))),
		cel.Function("lower", cel.Overload("lower_string", []*cel.Type{str}, str, fold('A', 'Z'))),
		cel.Function("upper", cel.Overload("upper_string", []*cel.Type{str}, str, fold('a', 'z'))),
		cel.Function("trim_prefix", cel.Overload("trim_prefix_string_string", two, str, trim(strings.TrimPrefix))),
		cel.Function("trim_suffix", cel.Overload("trim_suffix_string_string", two, str, trim(strings.TrimSuffix))),
		cel.Function(replaceFunction, cel.Overload(replaceOverload, []*cel.Type{str, str, str}, str, cel.FunctionBinding(compileAndReplace))),
		cel.Function("url_encode", cel.Overload("url_encode_string", []*cel.Type{str}, str,
			cel.UnaryBinding(func(v ref.Val) ref.Val {
				return types.String(strings.ReplaceAll(url.QueryEscape(text(v)), "+", "%20"))
			}))),
		cel.Function("string", cel.Overload("ip_to_string", []*cel.Type{addrType}, str,
			cel.UnaryBinding(func(v ref.Val) ref.Val { return types.String(v.(Addr).String()) }))),
		cel.Function(inListFunction,
			cel.Overload("in_list_ip", []*cel.Type{listsType, addrType, str}, boolean, cel.FunctionBinding(inList)),
			cel.Overload("in_list_string", []*cel.Type{listsType, str, str}, boolean, cel.FunctionBinding(inList))),
	}
}

// expandInList rewrites an in_list call to pass the zone's lists as a hidden first argument.
func expandInList(h parser.ExprHelper, _ ast.Expr, args []ast.Expr) (ast.Expr, *common.Error) {
	name := args[1]
	if name.Kind() != ast.LiteralKind || name.AsLiteral().Type() != types.StringType {
		return nil, h.NewError(name.ID(), `the second argument of in_list must be the name of a list in quotes, as in in_list(ip.src, "office")`)
	}
	return h.NewCall(inListFunction, h.NewIdent(listsVariable), args[0], name), nil
}

func inList(args ...ref.Val) ref.Val {
	lists, ok := args[0].(listsValue)
	if !ok || lists.of == nil {
		return types.NewErr("in_list cannot be evaluated: the zone's lists are not available")
	}
	key := text(args[2])
	name, _, _ := strings.Cut(key, listKeySeparator)
	var in, known bool
	switch v := args[1].(type) {
	case Addr:
		in, known = lists.of.ContainsAddr(name, v.Addr)
	case types.String:
		in, known = lists.containsString(name, key, string(v))
	}
	if !known {
		return types.NewErr("there is no list %q of this kind; an address needs an ip list, and a string needs a hostname or string list", name)
	}
	return types.Bool(in)
}

func text(v ref.Val) string {
	s, _ := v.(types.String)
	return string(s)
}

func onStrings(f func(s, t string) bool) cel.OverloadOpt {
	return cel.BinaryBinding(func(a, b ref.Val) ref.Val { return types.Bool(f(text(a), text(b))) })
}

func trim(f func(s, affix string) string) cel.OverloadOpt {
	return cel.BinaryBinding(func(a, b ref.Val) ref.Val { return types.String(f(text(a), text(b))) })
}

// fold changes the case of the ASCII letters from first to last.
func fold(first, last byte) cel.OverloadOpt {
	return cel.UnaryBinding(func(v ref.Val) ref.Val { return types.String(folded(text(v), first, last)) })
}

func folded(s string, first, last byte) string {
	i := 0
	for i < len(s) && (s[i] < first || s[i] > last) {
		i++
	}
	if i == len(s) {
		return s
	}
	b := []byte(s)
	for ; i < len(b); i++ {
		if b[i] >= first && b[i] <= last {
			b[i] ^= 'a' - 'A'
		}
	}
	return string(b)
}

func parseAddr(s string) (netip.Addr, error) {
	a, err := netip.ParseAddr(s)
	if err != nil || a.Zone() != "" {
		return netip.Addr{}, fmt.Errorf("%q is not an IP address", s)
	}
	return a.Unmap(), nil
}

func parsePrefix(s string) (netip.Prefix, error) {
	if !strings.Contains(s, "/") {
		a, err := parseAddr(s)
		if err != nil {
			return netip.Prefix{}, fmt.Errorf("%q is not an address or a prefix such as 192.0.2.0/24", s)
		}
		return netip.PrefixFrom(a, a.BitLen()), nil
	}
	p, err := netip.ParsePrefix(s)
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("%q is not an address or a prefix such as 192.0.2.0/24", s)
	}
	if p.Addr().Is4In6() {
		if p.Bits() < 96 {
			return netip.Prefix{}, errors.New("a prefix of IPv4-mapped addresses needs a length of 96 or more")
		}
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
	}
	return p.Masked(), nil
}
