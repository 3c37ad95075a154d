//go:build integration

package compat

import (
	"flag"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"
)

var updateAPI = flag.Bool("update-api", false, "rewrite testdata/api.txt")

// TestIntegrationAPIList makes every change to the exported Go API show up in a review.
func TestIntegrationAPIList(t *testing.T) {
	t.Parallel()
	const name = "api.txt"
	have := map[string]bool{}
	for _, pkg := range publicPackages(t, moduleRoot) {
		path := strings.TrimPrefix(pkg.Path(), module+"/")
		for _, name := range pkg.Scope().Names() {
			o := pkg.Scope().Lookup(name)
			if !o.Exported() {
				continue
			}
			have[path+"."+name] = true
			if _, ok := o.(*types.TypeName); !ok {
				continue
			}
			for member := range membersOf(o.Type()) {
				have[path+"."+name+"."+member] = true
			}
		}
	}
	list := strings.Fields(readFile(t, "testdata", name))
	for added := range have {
		if strings.HasPrefix(added, "control.") && !slices.Contains(list, added) {
			t.Errorf("%s is new, but package control and the types that it aliases are frozen", added)
			delete(have, added)
		}
	}
	if *updateAPI {
		list = slices.Sorted(maps.Keys(have))
		writeFile(t, "testdata", name, strings.Join(list, "\n")+"\n")
	}
	for _, listed := range list {
		if !have[listed] {
			t.Errorf("%s is in testdata/%s, but is not exported", listed, name)
		}
		delete(have, listed)
	}
	for _, added := range slices.Sorted(maps.Keys(have)) {
		t.Errorf(`%s is a new permanent promise; make it internal, or run "make api"`, added)
	}
}
