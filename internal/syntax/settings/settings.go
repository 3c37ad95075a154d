// Package settings is the table of zone settings. It drives their text form, plans, node features,
// the console's form and the command help. See docs/internals/extending.md for how to add one.
//
// Package zone imports the table, so a row names its field in zone.Settings by JSON key.
package settings

import (
	"reflect"
	"slices"
	"strings"
)

// Setting describes one field of zone.Settings.
type Setting struct {
	// Key is the JSON name, with a dot before a nested field.
	Key string
	// Label and Hint describe the setting in the console and in help.
	Label, Hint string
	// Default describes the zero value. A percentage, or a setting with Choices, parses it.
	Default string
	// Choices lists the values of a string, including Default.
	Choices []string
	// Entry is an example key of a setting that is a map.
	Entry string
	// Feature names what a node must support if the field is set. It never changes. Only the
	// settings of the first release have none.
	Feature string
	// Disruptive means that a change needs --accept-disruption.
	Disruptive bool
	// FormOnly marks a field that has no text form of its own, because another setting's sets it.
	FormOnly bool
}

// Section is a group of settings.
type Section struct {
	Title, Help string
	Folded      bool // the console shows it closed
	Settings    []Setting
}

// All returns the settings of all sections.
func All() (all []Setting) {
	for _, section := range Sections() {
		all = append(all, section.Settings...)
	}
	return all
}

// TextKey returns the key to show in a list of keys, with the example entry of a map.
func (s Setting) TextKey() string {
	if s.Entry != "" {
		return s.Key + "." + s.Entry
	}
	return s.Key
}

// PlanLabel returns the setting's name in a plan, as in "soa refresh".
func (s Setting) PlanLabel() string { return strings.NewReplacer("_", " ", ".", " ").Replace(s.Key) }

// Index locates the setting's field in t, which is zone.Settings, for reflect.Value.FieldByIndex. It
// panics if there is no such field.
func (s Setting) Index(t reflect.Type) (index []int) {
	for name := range strings.SplitSeq(s.Key, ".") {
		i := slices.IndexFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool {
			return strings.HasPrefix(f.Tag.Get("json"), name+",")
		})
		if i < 0 {
			panic("setting " + s.Key + " has no optional field in " + t.String())
		}
		index, t = append(index, i), t.Field(i).Type
	}
	return index
}
