// Package form binds the fields of an HTML form to Go values. It only converts text; the API
// validates the result.
package form

import (
	"errors"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/duration"
)

// ErrRequired is the error of a required field that is empty.
var ErrRequired = errors.New("this field is required")

// Kind is the control that shows a field.
type Kind string

// Kinds of control. Checkboxes holds one option on each line of its value.
const (
	Text       Kind = "text"
	Password   Kind = "password"
	Area       Kind = "area"
	Checkbox   Kind = "checkbox"
	Checkboxes Kind = "checkboxes"
	Select     Kind = "select"
	File       Kind = "file"
)

// Form holds a form's fields and the outcome of its submission.
type Form struct {
	ID, Submit string
	// Action is the URL to post to, if it is not the page itself. Cancel is an optional way back.
	Action, Cancel string
	// Revision identifies the saved value that the form was filled from.
	Revision string
	// Unshown optionally identifies the saved options that no field shows. UnshownChanged reports
	// whether they changed after the form was opened.
	Unshown        string
	UnshownChanged bool
	// Hidden holds alternating names and values.
	Hidden   []any
	Danger   bool
	Sections []*Section
	// Pinned keeps the buttons in view. It suits a long form whose later sections are optional.
	Pinned bool
	// NeedsButton keeps the Enter key in a text field from submitting the form.
	NeedsButton bool
	// Failure is an error that belongs to no single field.
	Failure *client.Error
	// Diagnose, if set, runs after invalid input was refused. It finds the errors of the remaining
	// fields, so that the user sees them all at once.
	Diagnose func()
}

// Section is a group of fields.
type Section struct {
	Title, Help string
	Fields      []*Field
	// Folded sections start closed unless one of their fields was edited.
	Folded bool
	// Button, if set, labels a second submit button below the fields. It is named SectionButton.
	Button string
}

// SectionButton is in a submission that a section's button sent.
const SectionButton = "section"

// Option is a choice of a Select or Checkboxes field, or a suggestion for a Text field.
type Option struct{ Value, Label string }

// Field is one control.
type Field struct {
	Name, Label, Help, Placeholder string
	Kind                           Kind
	Options                        []Option
	Required, Wide, Focus          bool
	// FromFile offers to fill the field from a local text file.
	FromFile bool
	// NoPrivateKey stops the browser from sending an unencrypted key, and the page from repeating one.
	NoPrivateKey bool
	// Sensitive marks visible text that may hold a credential.
	Sensitive bool
	// NewPassword stops the browser from filling in a password that it has saved.
	NewPassword bool
	// EncryptTo is the age recipient for which the browser encrypts such a key instead.
	EncryptTo string
	// Parent names the field that must have one of ParentValues for this one to apply.
	Parent       string
	ParentValues []string
	// Hints replaces Help with a text for each option of the field named HintParent.
	Hints      map[string]string
	HintParent string

	// Saved is the text of the bound value before the submission, and Value is the text to show.
	Saved, Value string
	Error        error

	target, original reflect.Value
}

// New returns a form that starts with an untitled section.
func New(id, submit string, fields ...*Field) *Form {
	f := &Form{ID: id, Submit: submit}
	f.Section("", "", fields...)
	return f
}

// Section starts a new section.
func (f *Form) Section(title, help string, fields ...*Field) *Section {
	s := &Section{Title: title, Help: help, Fields: fields}
	f.Sections = append(f.Sections, s)
	return s
}

// Add appends fields to the last section.
func (f *Form) Add(fields ...*Field) {
	s := f.Sections[len(f.Sections)-1]
	s.Fields = append(s.Fields, fields...)
}

// Open reports whether the section's fields should be visible.
func (s *Section) Open() bool {
	return !s.Folded || slices.ContainsFunc(s.Fields, func(f *Field) bool { return f.Edited() || f.Error != nil })
}

// Fields returns all fields in order.
func (f *Form) Fields() (all []*Field) {
	for _, s := range f.Sections {
		all = append(all, s.Fields...)
	}
	return all
}

// Field returns the named field, or nil.
func (f *Form) Field(name string) *Field {
	for _, field := range f.Fields() {
		if field.Name == name {
			return field
		}
	}
	return nil
}

// Applies reports whether a field is shown for the current value of its parent.
func (f *Form) Applies(field *Field) bool {
	return field.Parent == "" || slices.Contains(field.ParentValues, f.Field(field.Parent).Value)
}

// Read stores the submitted values and reports whether all are valid. A field that does not apply
// becomes zero. An unedited field keeps its exact value, even if its text is ambiguous.
func (f *Form) Read(values url.Values) bool {
	for _, field := range f.Fields() {
		field.Value = browserText(strings.Join(values[field.Name], "\n"))
		switch {
		case field.NoPrivateKey && strings.Contains(field.Value, "PRIVATE KEY-----"):
			field.Value, field.Error = "", errors.New("this is an unencrypted private key; treat it as exposed and replace it")
		case !f.Applies(field):
			field.target.SetZero()
		case field.Required && strings.TrimSpace(field.Value) == "":
			field.Error = ErrRequired
		case !field.Edited():
		case field.Kind == Text:
			field.Error = parse(field.target, field.lifetime(strings.TrimSpace(field.Value)))
		default:
			field.Error = parse(field.target, field.Value)
		}
	}
	return f.Valid()
}

// lifetime lets a field such as a TTL take both seconds and a duration, as it does in a file.
func (f *Field) lifetime(text string) string {
	seconds, err := duration.Seconds(text)
	switch {
	case f.target.Kind() == reflect.Int64:
		return duration.WithUnit(f.Name, text)
	case err == nil && duration.IsLifetime(f.Name):
		return strconv.FormatUint(uint64(seconds), 10)
	}
	return text
}

// Reject shows err, unless it is nil, beside the named field. An earlier error takes precedence.
func (f *Form) Reject(name string, err error) {
	if f.Field(name).Error == nil {
		f.Field(name).Error = err
	}
}

// FirstInvalid returns the first field that has an error, or nil.
func (f *Form) FirstInvalid() *Field {
	all := f.Fields()
	if i := slices.IndexFunc(all, func(field *Field) bool { return field.Error != nil }); i >= 0 {
		return all[i]
	}
	return nil
}

// Valid reports whether no field has an error.
func (f *Form) Valid() bool { return f.FirstInvalid() == nil }

// Encoding returns the value of the form's enctype attribute.
func (f *Form) Encoding() string {
	if slices.ContainsFunc(f.Fields(), func(field *Field) bool { return field.Kind == File }) {
		return "multipart/form-data"
	}
	return "application/x-www-form-urlencoded"
}

// Bind returns a field for *target, which is a string, number, bool, text marshaler, slice,
// map[string]string or a pointer to one. Empty text stands for the zero value.
func Bind[T any](name, label string, target *T) *Field {
	return BindValue(name, label, reflect.ValueOf(target).Elem())
}

// BindValue is like Bind for a settable value.
func BindValue(name, label string, target reflect.Value) *Field {
	f := &Field{Name: name, Label: label, Kind: Text, target: target, original: reflect.New(target.Type()).Elem()}
	f.original.Set(target)
	f.Saved = browserText(format(f.target))
	f.Value = f.Saved
	switch kind := f.target.Kind(); {
	case kind == reflect.Bool:
		f.As(Checkbox)
	case kind == reflect.Slice, kind == reflect.Map, strings.Contains(f.Saved, "\n"):
		f.As(Area)
	}
	return f
}

// Edited reports whether the submitted text differs from the saved value.
func (f *Field) Edited() bool { return f.Value != f.Saved }

// As selects the control.
func (f *Field) As(k Kind) *Field { f.Kind, f.Wide = k, k != Text && k != Select; return f }

// Require rejects empty input.
func (f *Field) Require() *Field { f.Required = true; return f }

// Secret keeps the browser from storing the input when a session ends.
func (f *Field) Secret() *Field { f.Sensitive = true; return f }

// Storable reports whether the browser may store the input until the user has signed in again.
func (f *Field) Storable() bool {
	return !f.Sensitive && !f.NoPrivateKey && f.EncryptTo == "" && f.Kind != Password && f.Kind != File
}

// Stretch gives the field a row of its own.
func (f *Field) Stretch() *Field { f.Wide = true; return f }

// Hint sets the text below the field.
func (f *Field) Hint(text string) *Field { f.Help = text; return f }

// HintBy makes the text below the field depend on the option that is selected in another field.
func (f *Field) HintBy(parent string, hints map[string]string) *Field {
	f.HintParent, f.Hints = parent, hints
	return f
}

// Example sets the placeholder. For an optional field, it should be the default.
func (f *Field) Example(text string) *Field { f.Placeholder = text; return f }

// When shows the field only while an earlier field has one of the values. A ticked box is "on".
func (f *Field) When(parent string, values ...string) *Field {
	f.Parent, f.ParentValues = parent, values
	return f
}

// Choose adds options, given as alternating values and labels.
func (f *Field) Choose(pairs ...string) *Field {
	for pair := range slices.Chunk(pairs, 2) {
		f.Options = append(f.Options, Option{pair[0], pair[1]})
	}
	if f.target.Kind() == reflect.Slice {
		return f.As(Checkboxes)
	}
	return f.As(Select)
}

// Suggest offers completions without restricting the input.
func (f *Field) Suggest(values ...string) *Field {
	for _, v := range values {
		f.Options = append(f.Options, Option{Value: v})
	}
	return f
}

// Chosen reports whether an option is selected.
func (f *Field) Chosen(o Option) bool { return slices.Contains(strings.Split(f.Value, "\n"), o.Value) }
