package console

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
)

// plainMessage returns a problem's message with a fix that names no command.
func plainMessage(p client.Problem) string {
	return describe.ForProblem(p.Code).For(p.Message, p.Cause)
}

// withinZone formats problems for a page that already names their zone.
func withinZone(all []client.Problem) (lines []string) {
	for _, p := range all {
		p.Zone, p.Message = "", plainMessage(p)
		lines = append(lines, Capitalize(p.String()))
	}
	return lines
}

// rejectExisting shows err beside a field if it reports that the object already exists.
func rejectExisting(f *form.Form, name string, err error, fix string) {
	if e, ok := errors.AsType[*client.Error](err); ok && e.Code == "exists" {
		f.Reject(name, errors.New(describe.Advice{Text: fix}.For(e.Detail, e.Cause)))
	}
}

// rejectProblems shows each validation problem in err beside the field that its object names, or
// else beside the fallback.
func rejectProblems(f *form.Form, fallback string, err error) {
	e, ok := errors.AsType[*client.Error](err)
	if !ok || e.Status != http.StatusUnprocessableEntity {
		return
	}
	byField := map[string][]error{}
	for _, p := range e.Errors {
		name := pick(f.Field(p.Object) != nil, p.Object, fallback)
		byField[name] = append(byField[name], errors.New(plainMessage(p)))
	}
	for name, all := range byField {
		f.Reject(name, errors.Join(all...))
	}
}

// problemsOf returns the validation problems in err that have the given object, or all of them if
// object is empty.
func problemsOf(err error, object string) error {
	var all []error
	if e, ok := errors.AsType[*client.Error](err); ok {
		for _, p := range e.Errors {
			if object == "" || p.Object == object {
				all = append(all, errors.New(plainMessage(p)))
			}
		}
	}
	return errors.Join(all...)
}

// placeError shows an API error beside the fields that caused it, and returns err. fields maps a
// problem's code or object to a field; an object with the name of a field needs no entry. If any
// problem has no visible field, the whole error stays above the form.
func placeError(f *form.Form, err error, fields map[string]string) error {
	e, ok := errors.AsType[*client.Error](err)
	if !ok {
		return err
	}
	byField := map[string][]error{}
	for _, p := range pick(len(e.Errors) > 0, e.Errors, []client.Problem{{Code: e.Code, Message: e.Detail, Cause: e.Cause}}) {
		field := f.Field(cmp.Or(fields[p.Code], fields[p.Object], p.Object))
		if field == nil || !f.Applies(field) {
			return err
		}
		byField[field.Name] = append(byField[field.Name], errors.New(plainMessage(p)))
	}
	for name, all := range byField {
		f.Reject(name, errors.Join(all...))
	}
	return err
}
