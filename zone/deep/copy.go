package deep

import (
	"reflect"

	"github.com/guardyn-edge/guardyn/zone"
)

// Copy returns a zone that equals z, and shares nothing with it that can be modified.
func Copy(z *zone.Zone) *zone.Zone {
	out := new(*z)
	unshare(reflect.ValueOf(out).Elem())
	return out
}

// unshare replaces each pointer, slice and map within v with a copy. v must be addressable.
func unshare(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			unshare(v.Field(i))
		}
	case reflect.Pointer:
		if !v.IsNil() {
			target := reflect.New(v.Type().Elem())
			target.Elem().Set(v.Elem())
			unshare(target.Elem())
			v.Set(target)
		}
	case reflect.Slice:
		if !v.IsNil() {
			unshareSlice(v)
		}
	case reflect.Map:
		if !v.IsNil() {
			unshareMap(v)
		}
	}
}

func unshareSlice(v reflect.Value) {
	items := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
	reflect.Copy(items, v)
	v.Set(items)
	// A module or a list can have millions of these, and they refer to nothing.
	if kind := v.Type().Elem().Kind(); kind == reflect.Uint8 || kind == reflect.String {
		return
	}
	for i := range items.Len() {
		unshare(items.Index(i))
	}
}

func unshareMap(v reflect.Value) {
	entries := reflect.MakeMapWithSize(v.Type(), v.Len())
	key := reflect.New(v.Type().Key()).Elem()
	value := reflect.New(v.Type().Elem()).Elem()
	for entry := v.MapRange(); entry.Next(); {
		key.SetIterKey(entry)
		value.SetIterValue(entry)
		unshare(value)
		entries.SetMapIndex(key, value)
	}
	v.Set(entries)
}
