package kinds

import (
	"encoding/json/v2"
	"fmt"
	"reflect"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
)

// A Field gives access to the objects of one kind in a zone.Zone. The value nil stands for no object.
type Field struct {
	Get func(z *zone.Zone, name string) any
	// Differing visits the objects that differ between both zones, in the order of their names.
	Differing func(before, after *zone.Zone, visit func(name string, before, after any))
	// Decode returns the value of an object's JSON. It ignores unknown fields.
	Decode func(text []byte, o ...json.Options) (any, error)
	// Encode visits the name and the stored JSON of each object.
	Encode func(z *zone.Zone, visit func(name string, body []byte)) error

	// update applies the edits in order.
	update func(z *zone.Zone, edits []edit)
	// find returns the zone.Object of z that has a name and exactly this JSON, or nil.
	find func(z *zone.Zone, name string, body []byte) any
}

// An edit gives an object a value, or a result of Field.find.
type edit struct {
	name  string
	value any
}

func plainKey[K ~string](name string) K { return K(name) }

// HostKey returns the map key of an object that is named after its host.
func HostKey(name string) zone.Name {
	host, _ := zone.ParseName(name) // no zone has an object with an invalid name
	return host
}

func named[K zone.Key, V any](key func(string) K, field func(*zone.Zone) *zone.Objects[K, V]) Field {
	lookup := func(z *zone.Zone, k K) any {
		if v, ok := field(z).Get(k); ok {
			return v
		}
		return nil
	}
	f := Field{Decode: decodeAs[V]}
	f.Get = func(z *zone.Zone, name string) any { return lookup(z, key(name)) }
	f.Differing = func(before, after *zone.Zone, visit func(name string, before, after any)) {
		for k := range field(before).Differing(*field(after)) {
			visit(fmt.Sprint(k), lookup(before, k), lookup(after, k))
		}
	}
	f.Encode = func(z *zone.Zone, visit func(name string, body []byte)) error {
		for object := range field(z).Objects() {
			body, err := object.JSON()
			if err != nil {
				return err
			}
			visit(object.Name(), []byte(body))
		}
		return nil
	}
	f.update = func(z *zone.Zone, edits []edit) {
		objects := make(map[K]*zone.Object[K, V], len(edits))
		for _, e := range edits {
			k := key(e.name)
			switch v := e.value.(type) {
			case nil:
				objects[k] = nil
			case *zone.Object[K, V]:
				objects[k] = v
			default:
				objects[k] = zone.NewObject(k, v.(V))
			}
		}
		field(z).Update(objects)
	}
	f.find = func(z *zone.Zone, name string, body []byte) any {
		object := field(z).Find(key(name))
		if object == nil {
			return nil
		}
		if text, err := object.JSON(); err != nil || text != string(body) {
			return nil
		}
		return object
	}
	return f
}

func singleton[V any](field func(*zone.Zone) *V) Field {
	f := Field{Decode: decodeAs[V]}
	f.Get = func(z *zone.Zone, _ string) any { return *field(z) }
	f.Encode = func(z *zone.Zone, visit func(name string, body []byte)) error {
		body, err := json.Marshal(field(z), json.Deterministic(true))
		if err != nil {
			return err
		}
		visit(SingletonName, body)
		return nil
	}
	f.update = func(z *zone.Zone, edits []edit) { *field(z), _ = edits[len(edits)-1].value.(V) } // nil resets it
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
