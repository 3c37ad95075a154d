package form

import (
	"errors"
	"reflect"
	"slices"

	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// maxBlamed limits how often Blame validates.
const maxBlamed = 32

// Blame shows each error of validate beside the text field that causes it, which is the last one
// whose saved value makes the error disappear. validate must read the bound values.
func (f *Form) Blame(validate func() error) {
	left := kinds.Unjoin(validate())
	edited := slices.DeleteFunc(f.Fields(), func(field *Field) bool {
		return !field.Edited() || !f.Applies(field) || field.Kind != Text && field.Kind != Area
	})
	for _, field := range slices.Backward(edited[max(len(edited)-maxBlamed, 0):]) {
		if len(left) == 0 {
			return
		}
		input := reflect.ValueOf(field.target.Interface())
		field.target.Set(field.original)
		without := kinds.Unjoin(validate())
		field.target.Set(input)
		var caused []error
		left = slices.DeleteFunc(left, func(err error) bool {
			remains := slices.ContainsFunc(without, func(other error) bool { return other.Error() == err.Error() })
			if !remains {
				caused = append(caused, err)
			}
			return !remains
		})
		f.Reject(field.Name, errors.Join(caused...))
	}
}

// Errors counts the errors of all fields.
func (f *Form) Errors() (n int) {
	for _, field := range f.Fields() {
		n += len(kinds.Unjoin(field.Error))
	}
	return n
}
