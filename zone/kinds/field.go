package kinds

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/pair"
)

// A Field gives access to the objects of one kind in a zone.Zone. The value nil stands for no object.
type Field struct {
	Get func(z *zone.Zone, name string) any
	Set func(z *zone.Zone, name string, v any)
	// Unshare gives z its own map, so that Set changes no other zone. It is nil for a singleton.
	Unshare func(z *zone.Zone)
	// Differing visits the objects that are not identical in both zones, in the order of their names.
	Differing func(before, after *zone.Zone, visit func(name string, before, after any))
	// Decode returns the value of an object's JSON. It ignores unknown fields.
	Decode func(text []byte, o ...json.Options) (any, error)
}

func plainKey[K ~string](name string) K { return K(name) }

// HostKey returns the map key of an object that is named after its host.
func HostKey(name string) zone.Name {
	host, _ := zone.ParseName(name) // no zone has an object with an invalid name
	return host
}

func equalAs[V any](a, b V) bool { return Equal(a, b) }

func identical[V comparable](a, b V) bool { return a == b }

func named[K comparable, V any](key func(string) K, same func(a, b V) bool, field func(*zone.Zone) *map[K]V) Field {
	lookup := func(z *zone.Zone, k K) any {
		if v, ok := (*field(z))[k]; ok {
			return v
		}
		return nil
	}
	f := Field{Decode: decodeAs[V]}
	f.Get = func(z *zone.Zone, name string) any { return lookup(z, key(name)) }
	f.Set = func(z *zone.Zone, name string, v any) {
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
	f.Unshare = func(z *zone.Zone) { *field(z) = maps.Clone(*field(z)) }
	f.Differing = func(before, after *zone.Zone, visit func(name string, before, after any)) {
		keys := map[string]K{}
		pair.Differing(*field(before), *field(after), same, func(k K) { keys[fmt.Sprint(k)] = k })
		for _, name := range slices.Sorted(maps.Keys(keys)) {
			visit(name, lookup(before, keys[name]), lookup(after, keys[name]))
		}
	}
	return f
}

func singleton[V any](field func(*zone.Zone) *V) Field {
	f := Field{Decode: decodeAs[V]}
	f.Get = func(z *zone.Zone, _ string) any { return *field(z) }
	f.Set = func(z *zone.Zone, _ string, v any) { *field(z), _ = v.(V) } // nil resets it
	f.Differing = func(before, after *zone.Zone, visit func(name string, before, after any)) {
		if !Equal(field(before), field(after)) {
			visit(SingletonName, *field(before), *field(after))
		}
	}
	return f
}

func decodeAs[V any](text []byte, o ...json.Options) (any, error) {
	var v V
	err := json.Unmarshal(text, &v, o...)
	return v, err
}

// Equal is reflect.DeepEqual, but fast for the items of a list, of which there can be millions.
func Equal(a, b any) bool {
	x, isList := a.(zone.List)
	y, bothAre := b.(zone.List)
	if !isList || !bothAre {
		return reflect.DeepEqual(a, b)
	}
	sameItems := slices.Equal(x.Items, y.Items)
	x.Items, y.Items = nil, nil
	return sameItems && reflect.DeepEqual(x, y)
}
