package zonediff

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/internal/config/deep"
	"github.com/guardyn-edge/guardyn/internal/config/pair"
	"github.com/guardyn-edge/guardyn/zone"
)

// An Object is a record set, or an object of one of the other kinds.
type Object struct {
	Kind string
	Name string      // Singleton if each zone has exactly one
	Type zone.RRType // of a record set
}

// The kinds of objects. Those that package kinds lists have the same IDs there.
const (
	Records      = ""
	Ruleset      = "ruleset"
	List         = "list"
	Pool         = "pool"
	LoadBalancer = "load_balancer"
	CachePolicy  = "cache_policy"
	TLSHost      = "tls_host"
	Function     = "function"
	Settings     = "settings"
	Ceilings     = "ceilings"
)

// Singleton is the name of a zone's cache policy, settings and ceilings.
const Singleton = "zone"

// A kind gives access to one field of zone.Zone.
type kind struct {
	id        string
	singleton bool
	get       func(z *zone.Zone, name string) Value
	set       func(z *zone.Zone, name string, v Value)
	// unshare gives z its own map, so that set changes no other zone. It is nil for a singleton.
	unshare func(z *zone.Zone)
	// differing visits the objects that are not identical in both zones.
	differing func(before, after *zone.Zone, visit visitor)
	decode    func(text []byte) (Value, error)
}

type visitor func(o Object, before, after Value)

var kinds = []kind{
	named(Ruleset, plainKey, equalAs, func(z *zone.Zone) *map[zone.Phase][]zone.Rule { return &z.Rulesets }),
	named(List, plainKey, equalAs, func(z *zone.Zone) *map[string]zone.List { return &z.Lists }),
	named(Pool, plainKey, deep.EqualPools, func(z *zone.Zone) *map[string]zone.Pool { return &z.Pools }),
	named(LoadBalancer, hostKey, deep.EqualSites, func(z *zone.Zone) *map[zone.Name]zone.LoadBalancer { return &z.LoadBalancers }),
	singleton(CachePolicy, func(z *zone.Zone) *zone.CachePolicy { return &z.CachePolicy }),
	named(TLSHost, hostKey, identical, func(z *zone.Zone) *map[zone.Name]zone.TLSHost { return &z.TLSHosts }),
	named(Function, plainKey, equalAs, func(z *zone.Zone) *map[string]zone.Function { return &z.Functions }),
	singleton(Settings, func(z *zone.Zone) *zone.Settings { return &z.Settings }),
	singleton(Ceilings, func(z *zone.Zone) *zone.Ceilings { return &z.Ceilings }),
}

func plainKey[K ~string](name string) K { return K(name) }

func hostKey(name string) zone.Name {
	host, _ := zone.ParseName(name) // no zone has an object with an invalid name
	return host
}

func equalAs[V any](a, b V) bool { return equal(a, b) }

func identical[V comparable](a, b V) bool { return a == b }

func named[K comparable, V any](id string, key func(string) K, same func(a, b V) bool, field func(*zone.Zone) *map[K]V) kind {
	lookup := func(z *zone.Zone, k K) Value {
		if v, ok := (*field(z))[k]; ok {
			return v
		}
		return nil
	}
	k := kind{id: id, decode: decode[V]}
	k.get = func(z *zone.Zone, name string) Value { return lookup(z, key(name)) }
	k.set = func(z *zone.Zone, name string, v Value) {
		objects := field(z)
		switch {
		case v == nil:
			delete(*objects, key(name))
		case *objects == nil:
			*objects = map[K]V{key(name): v.(V)}
		default:
			(*objects)[key(name)] = v.(V)
		}
		if len(*objects) == 0 {
			*objects = nil
		}
	}
	k.unshare = func(z *zone.Zone) { *field(z) = maps.Clone(*field(z)) }
	k.differing = func(before, after *zone.Zone, visit visitor) {
		keys := map[string]K{}
		pair.Differing(*field(before), *field(after), same, func(k K) { keys[fmt.Sprint(k)] = k })
		for _, name := range slices.Sorted(maps.Keys(keys)) {
			visit(Object{Kind: id, Name: name}, lookup(before, keys[name]), lookup(after, keys[name]))
		}
	}
	return k
}

func singleton[V any](id string, field func(*zone.Zone) *V) kind {
	k := kind{id: id, singleton: true, decode: decode[V]}
	k.get = func(z *zone.Zone, _ string) Value { return *field(z) }
	k.set = func(z *zone.Zone, _ string, v Value) { *field(z) = as[V](v) }
	k.differing = func(before, after *zone.Zone, visit visitor) {
		if !equal(field(before), field(after)) {
			visit(Object{Kind: id, Name: Singleton}, *field(before), *field(after))
		}
	}
	return k
}

// kind returns the zero value for a record set and an unknown kind.
func (o Object) kind() kind {
	for _, k := range kinds {
		if k.id == o.Kind {
			return k
		}
	}
	return kind{}
}

// IsSingleton reports whether each zone has exactly one object of the kind.
func (o Object) IsSingleton() bool { return o.kind().singleton }

// In returns the object's value in z, which may be nil. A record set is a []zone.Record, and a ruleset
// a []zone.Rule.
func (o Object) In(z *zone.Zone) Value {
	if z == nil {
		return nil
	}
	if o.Kind != Records {
		return o.kind().get(z, o.Name)
	}
	start, _ := slices.BinarySearchFunc(z.Records, o, compareSet)
	end := start
	for end < len(z.Records) && setOf(z.Records[end]) == o {
		end++
	}
	return listValue(z.Records[start:end:end])
}

// RemoveFrom removes an object other than a record set from z, or resets a singleton. See [ShallowCopy].
func (o Object) RemoveFrom(z *zone.Zone) { o.kind().set(z, o.Name, nil) }

// ShallowCopy returns a copy of z with its own maps. Its objects can be replaced or removed, but still
// share their content with those of z.
func ShallowCopy(z *zone.Zone) *zone.Zone {
	out := new(*z)
	for _, k := range kinds {
		if !k.singleton {
			k.unshare(out)
		}
	}
	return out
}

func setOf(r zone.Record) Object { return Object{Name: r.Name.String(), Type: r.Type} }

func compareSet(r zone.Record, set Object) int {
	return cmp.Or(strings.Compare(r.Name.String(), set.Name), cmp.Compare(r.Type, set.Type))
}

// Decode returns the value of an object's JSON, or nil if text is empty. It ignores unknown fields.
func (o Object) Decode(text []byte) (Value, error) {
	decoder := o.kind().decode
	switch {
	case len(text) == 0:
		return nil, nil
	case o.Kind == Records:
		decoder = decode[[]zone.Record]
	case decoder == nil:
		return nil, fmt.Errorf("unknown kind of object %q", o.Kind)
	}
	v, err := decoder(text)
	if err != nil {
		return nil, fmt.Errorf("decoding %s %s: %w", cmp.Or(o.Kind, "records"), o.Name, err)
	}
	return v, nil
}

// moduleOrSummary also reads the summary that a verbose plan has in place of a module.
var moduleOrSummary = json.WithUnmarshalers(json.UnmarshalFunc(func(quoted []byte, module *[]byte) error {
	var text string
	if err := json.Unmarshal(quoted, &text); err != nil {
		return err
	}
	decoded, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		decoded = []byte(text)
	}
	*module = decoded
	return nil
}))

func decode[V any](text []byte) (Value, error) {
	var v V
	err := json.Unmarshal(text, &v, moduleOrSummary)
	return v, err
}

var emptyZone zone.Zone

// eachDiffering visits the objects that are not identical in two zones, either of which may be nil.
func eachDiffering(before, after *zone.Zone, visit visitor) {
	if before == after {
		return
	}
	before, after = cmp.Or(before, &emptyZone), cmp.Or(after, &emptyZone)
	bySet := func(a, b *zone.Record) int {
		if a.Name == b.Name {
			return cmp.Compare(a.Type, b.Type)
		}
		return a.Name.Compare(b.Name)
	}
	pair.Groups(before.Records, after.Records, bySet, func(was, now []zone.Record) {
		if slices.Equal(was, now) {
			return
		}
		either := was
		if len(was) == 0 {
			either = now
		}
		// Without the copies, an edit would keep all records of both zones in memory.
		visit(setOf(either[0]), listValue(slices.Clone(was)), listValue(slices.Clone(now)))
	})
	for _, k := range kinds {
		k.differing(before, after, visit)
	}
}

// equal is reflect.DeepEqual, but fast for the items of a list, of which there can be millions.
func equal(a, b Value) bool {
	x, isList := a.(zone.List)
	y, bothAre := b.(zone.List)
	if !isList || !bothAre {
		return reflect.DeepEqual(a, b)
	}
	sameItems := slices.Equal(x.Items, y.Items)
	x.Items, y.Items = nil, nil
	return sameItems && reflect.DeepEqual(x, y)
}

// normalize validates an object that a revert has put together.
func normalize(v Value) (Value, error) {
	switch v := v.(type) {
	case zone.List:
		return v.Normalize()
	case zone.Pool:
		return v.Normalize()
	case zone.LoadBalancer:
		return v.Normalize()
	case zone.CachePolicy:
		return v.Normalize()
	case zone.TLSHost:
		return v.Normalize()
	case zone.Function:
		return v.Normalize()
	case zone.Settings:
		return v.Normalize()
	}
	return v, nil
}
