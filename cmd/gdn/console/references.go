package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
)

// objectNames lists the zone's saved objects of one kind.
func objectNames[T any](r *request, list func(context.Context, string, client.PageOptions) (*client.Page[client.Object[T]], error)) (names []string, _ error) {
	all, err := collectInZone(r, list)
	for _, o := range all {
		names = append(names, o.Name)
	}
	return names, err
}

// checkExists refuses a reference that the API would save, and that would then hold the zone.
func checkExists(noun, name string, names []string) error {
	if slices.Contains(names, name) {
		return nil
	}
	return fmt.Errorf("the zone has no %s named %q; create it first%s", noun, excerpt(name), pick(names == nil, "", ", or use one of: "+some(names)))
}

// chooseObject makes field a choice among names, and returns a function that checks the input.
// none labels the empty choice. A saved name that no longer exists stays visible.
func chooseObject(f *form.Form, field *form.Field, noun, none string, names []string) (check func()) {
	field.Choose("", pick(names == nil, "The zone has no "+noun, cmp.Or(none, "Choose a "+noun)))
	for _, name := range names {
		field.Choose(name, name)
	}
	if field.Saved != "" && !slices.Contains(names, field.Saved) {
		field.Choose(field.Saved, field.Saved+" (does not exist)")
	}
	return func() {
		if field.Value != "" && f.Applies(field) {
			f.Reject(field.Name, checkExists(noun, field.Value, names))
		}
	}
}
