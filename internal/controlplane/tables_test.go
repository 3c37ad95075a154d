package controlplane_test

import (
	"reflect"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/controlplane"
)

func TestTablesGainsNoExportedField(t *testing.T) {
	const released = 29
	exported := 0
	for f := range reflect.TypeFor[controlplane.Tables]().Fields() {
		if f.IsExported() {
			exported++
		}
	}
	if exported != released {
		t.Errorf("Tables has %d exported fields, want %d; see \"Add a table\" in docs/internals/extending.md", exported, released)
	}
}
