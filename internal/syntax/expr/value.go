package expr

import (
	"fmt"
	"net/netip"
	"reflect"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
)

// Addr is an IP address as a CEL value.
type Addr struct{ netip.Addr }

// Prefix is an IP prefix as a CEL value. Its host bits are zero.
type Prefix struct{ netip.Prefix }

// Lists implements in_list lookups for one zone. Implementations must be safe for concurrent use,
// and lookup time should not grow with list size.
type Lists interface {
	// ContainsAddr reports whether the named list contains a. known is false if no ip list has that
	// name.
	ContainsAddr(name string, a netip.Addr) (in, known bool)
	// ContainsString reports whether the named list contains s. known is false if no hostname or
	// string list has that name. For hostname lists, the implementation normalizes s.
	ContainsString(name, s string) (in, known bool)
}

// ListSpellings holds the results of [Comparison.OtherSpellings] for the items of string lists.
type ListSpellings interface {
	// ContainsSpelling reports whether s stands for an item under a [Comparison.ListKey].
	ContainsSpelling(key, s string) bool
}

// listsValue carries a zone's lists through an evaluation.
type listsValue struct {
	of        Lists
	spellings ListSpellings
}

// containsString searches the list with this name, and then the spellings with this key.
func (l listsValue) containsString(name, key, s string) (in, known bool) {
	in, known = l.of.ContainsString(name, s)
	return in || known && key != name && l.spellings != nil && l.spellings.ContainsSpelling(key, s), known
}

// ConvertToNative converts a to a netip.Addr or a string.
func (a Addr) ConvertToNative(t reflect.Type) (any, error) { return native(a.Addr, a.String(), t) }

// ConvertToType converts a to the CEL type ip, string or type.
func (a Addr) ConvertToType(t ref.Type) ref.Val { return convert(a, a.String(), t) }

// Equal compares addresses.
func (a Addr) Equal(other ref.Val) ref.Val {
	b, ok := other.(Addr)
	return types.Bool(ok && a.Addr == b.Addr)
}

// Type returns the CEL type ip.
func (a Addr) Type() ref.Type { return addrType }

// Value returns the netip.Addr.
func (a Addr) Value() any { return a.Addr }

// ConvertToNative converts p to a netip.Prefix or a string.
func (p Prefix) ConvertToNative(t reflect.Type) (any, error) { return native(p.Prefix, p.String(), t) }

// ConvertToType converts p to the CEL type cidr, string or type.
func (p Prefix) ConvertToType(t ref.Type) ref.Val { return convert(p, p.String(), t) }

// Equal compares prefixes.
func (p Prefix) Equal(other ref.Val) ref.Val {
	q, ok := other.(Prefix)
	return types.Bool(ok && p.Prefix == q.Prefix)
}

// Type returns the CEL type cidr.
func (p Prefix) Type() ref.Type { return prefixType }

// Value returns the netip.Prefix.
func (p Prefix) Value() any { return p.Prefix }

func (l listsValue) ConvertToNative(t reflect.Type) (any, error) { return native(l.of, "", t) }
func (l listsValue) ConvertToType(t ref.Type) ref.Val            { return convert(l, "", t) }
func (l listsValue) Equal(ref.Val) ref.Val                       { return types.False }
func (l listsValue) Type() ref.Type                              { return listsType }
func (l listsValue) Value() any                                  { return l.of }

func native(v any, text string, t reflect.Type) (any, error) {
	switch {
	case reflect.TypeOf(v) != nil && reflect.TypeOf(v).AssignableTo(t):
		return v, nil
	case t.Kind() == reflect.String:
		return text, nil
	}
	return nil, fmt.Errorf("%T does not convert to %s", v, t)
}

func convert(v ref.Val, text string, t ref.Type) ref.Val {
	switch t.TypeName() {
	case v.Type().TypeName():
		return v
	case types.StringType.TypeName():
		return types.String(text)
	case types.TypeType.TypeName():
		return v.Type().(*types.Type)
	}
	return types.NewErr("%s does not convert to %s", v.Type().TypeName(), t.TypeName())
}
