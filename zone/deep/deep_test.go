package deep_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/everyfield"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/deep"
)

func TestEqualZonesReadsEveryField(t *testing.T) {
	for _, c := range everyfield.Cases() {
		if deep.EqualZones(c.Before, c.After) || deep.EqualZones(c.After, c.Before) {
			t.Errorf("%s: the zones count as equal; add the field to EqualSites or EqualPools", c)
		}
		if !deep.EqualZones(c.After, deep.Copy(c.After)) {
			t.Errorf("%s: a copy counts as different", c)
		}
	}
}

func TestEmptyDiffersFromNil(t *testing.T) {
	for _, site := range []zone.LoadBalancer{{Pools: []string{}}, {ErrorPages: map[string]string{}}, {Headers: new(zone.Headers)}} {
		if deep.EqualSites(site, zone.LoadBalancer{}) {
			t.Errorf("%+v counts as zero", site)
		}
	}
	if deep.EqualPools(zone.Pool{Origins: []zone.Origin{}}, zone.Pool{}) {
		t.Error("a pool with an empty list of origins counts as zero")
	}
}

func TestCopySharesNothing(t *testing.T) {
	for _, c := range everyfield.Cases() {
		copied := deep.Copy(c.After)
		if !reflect.DeepEqual(copied, c.After) {
			t.Errorf("%s: got %+v, want %+v", c, copied, c.After)
		}
		original := addressesIn(reflect.ValueOf(c.After))
		for _, address := range addressesIn(reflect.ValueOf(copied)) {
			if slices.Contains(original, address) {
				t.Errorf("%s: the copy shares memory with the original", c)
			}
		}
	}
}

// addressesIn returns the addresses of the pointers, maps and non-empty slices within v.
func addressesIn(v reflect.Value) (all []uintptr) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			all = append(all, addressesIn(v.Field(i))...)
		}
	case reflect.Pointer:
		if !v.IsNil() {
			all = append(addressesIn(v.Elem()), v.Pointer())
		}
	case reflect.Slice, reflect.Map:
		if v.Len() > 0 {
			all = append(all, v.Pointer())
		}
		for _, item := range v.Seq2() {
			all = append(all, addressesIn(item)...)
		}
	}
	return all
}
