package zone_test

import (
	jsonv1 "encoding/json"
	"encoding/json/v2"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	"github.com/guardyn-edge/guardyn/test/support/everyfield"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestObjectsBehaveLikeACopiedMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var objects zone.Pools
	model := map[string]zone.Pool{}
	for range 2000 {
		before, modelBefore := objects, maps.Clone(model)
		edits := map[string]*zone.Object[string, zone.Pool]{}
		for range random.IntN(4) {
			name, p := fmt.Sprint(random.IntN(12)), zone.Pool{MaxRequests: random.IntN(3)}
			if p.MaxRequests == 0 {
				edits[name] = nil
				delete(model, name)
			} else {
				edits[name], model[name] = zone.NewObject(name, p), p
			}
		}
		objects.Update(edits)

		var differing []string
		for _, name := range slices.Sorted(maps.Keys(edits)) {
			if model[name].MaxRequests != modelBefore[name].MaxRequests {
				differing = append(differing, name)
			}
		}
		if got := slices.Collect(zone.ObjectsOf(modelBefore).Differing(objects)); !slices.Equal(got, differing) {
			t.Fatalf("from %v to %v, %q differ; want %q", modelBefore, model, got, differing)
		}
		// reflect.DeepEqual must not see what the comparison has cached.
		if !reflect.DeepEqual(objects, zone.ObjectsOf(model)) || !reflect.DeepEqual(before, zone.ObjectsOf(modelBefore)) {
			t.Fatalf("got %v and then %v, want %v and %v", before, objects, modelBefore, model)
		}
	}
}

func TestLargeCollectionFindsItsKeys(t *testing.T) {
	model := map[string]zone.Pool{}
	for i := range 1000 {
		model[fmt.Sprint(i)] = zone.Pool{MaxRequests: i}
	}
	objects := zone.ObjectsOf(model)
	check := func() {
		t.Helper()
		for i := range 1100 {
			want, exists := model[fmt.Sprint(i)]
			if got, found := objects.Get(fmt.Sprint(i)); found != exists || got.MaxRequests != want.MaxRequests {
				t.Fatalf("key %d: got %v, %t", i, got, found)
			}
		}
	}
	check()
	model["7"] = zone.Pool{MaxRequests: 1}
	objects.Set("7", model["7"])
	check()

	// The number of keys stays the same.
	delete(model, "7")
	model["1050"] = zone.Pool{}
	objects.Update(map[string]*zone.Object[string, zone.Pool]{"7": nil, "1050": zone.NewObject("1050", zone.Pool{})})
	check()
}

func TestAuditDetectsAModifiedObject(t *testing.T) {
	for name, use := range map[string]func(z *zone.Zone){
		"Set":       func(z *zone.Zone) { z.Pools.Set("web", z.Pools.At("web")) },
		"Equal":     func(z *zone.Zone) { z.Equal(z.Clone()) },
		"Normalize": func(z *zone.Zone) { _ = z.Normalize() },
	} {
		t.Run(name, func(t *testing.T) {
			z := new(zone.Zone)
			z.Pools.Set("web", zone.Pool{Origins: []zone.Origin{{Name: "a", Address: "192.0.2.1:80"}}})
			z.Pools.At("web").Origins[0].Weight = 2
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, `"web" was modified`) {
					t.Errorf("the panic is %s", got)
				}
			}()
			use(z)
		})
	}
}

func TestEqualSeesEveryField(t *testing.T) {
	for _, c := range everyfield.Cases() {
		if c.Before.Equal(c.After) || c.After.Equal(c.Before) {
			t.Errorf("%s: the zones are equal", c)
		}
		if !c.After.Equal(c.After.Clone()) {
			t.Errorf("%s: the clone differs", c)
		}
	}
}

// sharesMemory reports whether two equal values have a pointer, slice or map in common, outside of objects.
func sharesMemory(a, b reflect.Value) bool {
	switch a.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return !a.IsNil() && a.Pointer() == b.Pointer()
	case reflect.Struct:
		for i := range a.NumField() {
			if a.Type().Field(i).IsExported() && sharesMemory(a.Field(i), b.Field(i)) {
				return true
			}
		}
	}
	return false
}

func TestCloneSharesOnlyObjects(t *testing.T) {
	for _, c := range everyfield.Cases() {
		if sharesMemory(reflect.ValueOf(*c.After), reflect.ValueOf(*c.After.Clone())) {
			t.Errorf("%s: the clone shares it", c)
		}
	}
}

func TestAppendJSONEqualsTheLibrary(t *testing.T) {
	for _, c := range everyfield.Cases() {
		want, errWant := json.Marshal(c.After, json.Deterministic(true))
		got, err := c.After.AppendJSON(nil)
		if string(got) != string(want) || err != nil || errWant != nil {
			t.Errorf("%s: got %s, %v; want %s, %v", c, got, err, want, errWant)
		}
	}
}

func TestObjectsWorkWithEncodingJSON(t *testing.T) {
	const text = `{"id":"","name":"example.com","load_balancers":{"www.example.com":{"pools":["web"]}}}`
	var z zone.Zone
	if err := jsonv1.Unmarshal([]byte(text), &z); err != nil {
		t.Fatal(err)
	}
	if got, err := jsonv1.Marshal(z); string(got) != text {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestKeysAreCheckedInEachZone(t *testing.T) {
	z := &zone.Zone{ID: "00000000-0000-4000-8000-000000000001", Name: zone.MustName("example.com")}
	z.TLSHosts.Set(zone.MustName("www.example.com"), zone.TLSHost{Managed: true})
	if err := z.Normalize(); err != nil {
		t.Fatal(err)
	}
	z.Name = zone.MustName("example.org")
	if err := z.Normalize(); err == nil {
		t.Error("a normal object was accepted outside its zone")
	}
}

func TestReplacedObjectIsFreed(t *testing.T) {
	z := new(zone.Zone)
	z.Pools.Set("kept", zone.Pool{})
	z.Pools.Set("web", zone.Pool{MaxRequests: 1})
	z.Served()
	replaced := weak.Make(z.Pools.Find("web"))
	z.Pools.Set("web", zone.Pool{MaxRequests: 2})
	z.Served()
	runtime.GC()
	if replaced.Value() != nil {
		t.Error("the new version keeps the old object in memory")
	}
	runtime.KeepAlive(z)
}

// A plan asks many such questions of every zone, and most of their collections are empty.
func TestPerCollectionCachesTheEmptyCollection(t *testing.T) {
	calls := 0
	size := zone.PerCollection(func(all zone.Pools) int {
		calls++
		return all.Len()
	})
	var z zone.Zone
	for range 3 {
		if got := size(z.Pools); got != 0 {
			t.Fatalf("got %d pools, want none", got)
		}
	}
	if calls != 1 {
		t.Errorf("got %d calls, want 1", calls)
	}
	z.Pools.Set("a", zone.Pool{})
	if got := size(z.Pools); got != 1 {
		t.Errorf("got %d pools, want 1", got)
	}
}
