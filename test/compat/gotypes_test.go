package compat

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/guardyn-edge/guardyn"

// compareTypes returns the changes of type that break a program written for the released packages.
//
// A program depends on where a type appears in the API and on its members, not on where the type is
// declared. So each of the module's types is paired with its successor, the type that now appears
// in its place. The successor can have any package and name, but it must take that place everywhere
// and have every released member. This includes internal types that are only reachable through a
// field, parameter or result.
func compareTypes(released, current []*types.Package, isPromised func(name string) bool) []string {
	c := typeComparison{successors: map[string]string{}}
	before, after := exportedObjects(released), exportedObjects(current)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		was, now := before[name], after[name]
		switch {
		case !isPromised(name):
		case now == nil:
			c.report("%s: removed", name)
		case reflect.TypeOf(was) != reflect.TypeOf(now):
			c.report("%s: changed from %s to %s", name, was, now)
		default:
			c.compare(name, was.Type(), now.Type())
		}
	}
	// The members of one pair can lead to further pairs.
	for len(c.pending) > 0 {
		pair := c.pending[0]
		c.pending = c.pending[1:]
		c.compareDeclarations(pair.was, pair.now)
	}
	return c.changes
}

func exportedObjects(packages []*types.Package) map[string]types.Object {
	objects := map[string]types.Object{}
	for _, pkg := range packages {
		for _, name := range pkg.Scope().Names() {
			if token.IsExported(name) {
				objects[pkg.Path()+"."+name] = pkg.Scope().Lookup(name)
			}
		}
	}
	return objects
}

type typeComparison struct {
	successors map[string]string // by qualified name
	pending    []typePair        // pairs whose members have not been compared
	changes    []string
}

type typePair struct{ was, now *types.Named }

func (c *typeComparison) report(format string, args ...any) {
	c.changes = append(c.changes, fmt.Sprintf(format, args...))
}

func (c *typeComparison) compare(name string, was, now types.Type) {
	if !c.same(was, now) {
		c.report("%s: changed from %s to %s", name, was, now)
	}
}

// compareDeclarations checks that now offers everything that was did.
func (c *typeComparison) compareDeclarations(was, now *types.Named) {
	name := qualifiedName(was)
	if types.Comparable(was) && !types.Comparable(now) {
		c.report("%s: no longer comparable", name)
	}
	if constraints(was.TypeParams()) != constraints(now.TypeParams()) {
		c.report("%s: type parameters changed", name)
	}
	before, after := membersOf(was), membersOf(now)
	for _, member := range slices.Sorted(maps.Keys(before)) {
		if after[member] == nil {
			c.report("%s.%s: removed", name, member)
			continue
		}
		c.compare(name+"."+member, before[member].Type(), after[member].Type())
		if hasMethod(was, member) && !hasMethod(now, member) {
			c.report("%s.%s: no longer a method of values", name, member)
		}
	}
	// Only a struct can gain members. An interface that does so loses its implementations.
	if !isStruct(was) || !isStruct(now) {
		c.compare(name, was.Underlying(), now.Underlying())
	}
}

// same reports whether two types are identical, once each named type is replaced by its successor.
func (c *typeComparison) same(was, now types.Type) bool {
	was, now = types.Unalias(was), types.Unalias(now)
	if named, ok := was.(*types.Named); ok {
		successor, ok := now.(*types.Named)
		return ok && c.sameNamed(named, successor)
	}
	wasForm, wasParts := decompose(was)
	nowForm, nowParts := decompose(now)
	return wasForm == nowForm && slices.EqualFunc(wasParts, nowParts, c.same)
}

// sameNamed reports whether now is the successor of was. The first candidate becomes the successor.
func (c *typeComparison) sameNamed(was, now *types.Named) bool {
	// A generic declaration has no type arguments, but an alias that replaces it does.
	if was.TypeArgs().Len() > 0 {
		wasArgs := slices.Collect(was.TypeArgs().Types())
		nowArgs := slices.Collect(now.TypeArgs().Types())
		if !slices.EqualFunc(wasArgs, nowArgs, c.same) {
			return false
		}
	}
	name := qualifiedName(was)
	// Programs import the types of other modules themselves, so those cannot be replaced.
	if !strings.HasPrefix(name, module+"/") {
		return name == qualifiedName(now)
	}
	if _, paired := c.successors[name]; !paired {
		c.successors[name] = qualifiedName(now)
		c.pending = append(c.pending, typePair{was.Origin(), now.Origin()})
	}
	return c.successors[name] == qualifiedName(now)
}

// decompose splits a type into the types that it is made of, and a description of everything else.
func decompose(typ types.Type) (form string, parts []types.Type) {
	switch t := typ.(type) {
	case *types.Basic:
		return types.Typ[t.Kind()].Name(), nil // byte is uint8
	case *types.TypeParam:
		return fmt.Sprint("type parameter ", t.Index()), nil
	case *types.Pointer:
		return "pointer", []types.Type{t.Elem()}
	case *types.Slice:
		return "slice", []types.Type{t.Elem()}
	case *types.Array:
		return fmt.Sprint("array ", t.Len()), []types.Type{t.Elem()}
	case *types.Chan:
		return fmt.Sprint("channel ", t.Dir()), []types.Type{t.Elem()}
	case *types.Map:
		return "map", []types.Type{t.Key(), t.Elem()}
	case *types.Signature:
		form = fmt.Sprint("func ", constraints(t.TypeParams()), t.Variadic())
		return form, []types.Type{t.Params(), t.Results()}
	case *types.Tuple:
		for v := range t.Variables() {
			parts = append(parts, v.Type())
		}
		return "tuple", parts
	case *types.Struct, *types.Interface:
		members := membersOf(t)
		names := slices.Sorted(maps.Keys(members))
		for _, name := range names {
			parts = append(parts, members[name].Type())
		}
		return fmt.Sprintf("%T %s", t, names), parts
	default:
		return t.String(), nil
	}
}

// membersOf returns the exported fields and methods of a type, by name.
func membersOf(typ types.Type) map[string]types.Object {
	members := map[string]types.Object{}
	receiver := typ
	// A pointer has the methods of both kinds of receiver, unless it points to an interface.
	if !types.IsInterface(typ) {
		receiver = types.NewPointer(typ)
	}
	for method := range types.NewMethodSet(receiver).Methods() {
		members[method.Obj().Name()] = method.Obj()
	}
	if s, ok := typ.Underlying().(*types.Struct); ok {
		for field := range s.Fields() {
			members[field.Name()] = field
		}
	}
	maps.DeleteFunc(members, func(_ string, o types.Object) bool { return !o.Exported() })
	return members
}

func hasMethod(typ types.Type, name string) bool {
	return types.NewMethodSet(typ).Lookup(nil, name) != nil
}

func isStruct(typ types.Type) bool {
	_, ok := typ.Underlying().(*types.Struct)
	return ok
}

func constraints(parameters *types.TypeParamList) (text string) {
	withoutPackage := func(*types.Package) string { return "" }
	for p := range parameters.TypeParams() {
		text += types.TypeString(p.Constraint(), withoutPackage) + ";"
	}
	return text
}

func qualifiedName(t *types.Named) string {
	if t.Obj().Pkg() == nil { // predeclared, such as error
		return t.Obj().Name()
	}
	return t.Obj().Pkg().Path() + "." + t.Obj().Name()
}

func TestCompareTypes(t *testing.T) {
	// Unexported types stand for internal ones, because programs can name neither.
	const released = `
		type Config struct{ Dir *dir }
		func Open() *dir
		type dir struct{ Path string }
		func (dir) List() []entry
		type entry struct{ Size int }
		type Store interface{ Get() entry }`
	for _, test := range []struct {
		name  string
		edits []string // pairs of old and new text
		want  string   // part of the report
	}{
		{"moved type", []string{"dir", "folder"}, ""},
		{"moved behind an alias", []string{"type Config", "type Config = config; type config"}, ""},
		{"added field", []string{"Size int", "Size, Mode int"}, ""},
		{"removed method", []string{"List", "list"}, "dir.List: removed"},
		{"removed field of a moved type", []string{"entry", "file", "Size", "size"}, "entry.Size: removed"},
		{"changed field", []string{"Size int", "Size int64"}, "entry.Size: changed"},
		{"changed result", []string{"[]entry", "[]*entry"}, "dir.List: changed"},
		{"pointer receiver", []string{"(dir)", "(*dir)"}, "dir.List: no longer a method"},
		{"incomparable", []string{"Size int", "Size int; x []int"}, "entry: no longer comparable"},
		{"split type", []string{"Open() *dir", "Open() *other; type other dir"}, "changed from"},
		{"grown interface", []string{"Get() entry", "Get() entry; Put()"}, "Store: changed"},
		{"function to variable", []string{"func Open()", "var Open func()"}, "Open: changed"},
	} {
		t.Run(test.name, func(t *testing.T) {
			edited := strings.NewReplacer(test.edits...).Replace(released)
			changes := compareTypes(typeCheck(t, released), typeCheck(t, edited), func(string) bool { return true })
			report := strings.Join(changes, "\n")
			if test.want == "" && report != "" {
				t.Errorf("a compatible change was reported: %s", report)
			}
			if !strings.Contains(report, test.want) {
				t.Errorf("report = %q, want %q", report, test.want)
			}
		})
	}
}

func typeCheck(t *testing.T, declarations string) []*types.Package {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "p.go", "package p\n"+declarations, 0)
	check(t, err)
	config := types.Config{IgnoreFuncBodies: true}
	pkg, err := config.Check(module+"/p", files, []*ast.File{file}, nil)
	check(t, err)
	return []*types.Package{pkg}
}
