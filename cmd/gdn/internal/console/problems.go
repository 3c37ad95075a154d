package console

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/console/form"
)

// fixes replaces advice that names a command or a flag, by problem code.
var fixes = map[string]string{
	"origin_refused":     "use a public address, or ask an operator to allow this one",
	"change_rolled_back": "fix it, or discard the changes",
	"change_reverted":    "fix it, or discard the changes",
}

// withFix replaces the advice in a message of the form "cause; advice".
func withFix(message, fix string) string {
	cause, _, _ := strings.Cut(message, "; ")
	return pick(fix == "", message, strings.TrimSuffix(cause, ".")+"; "+fix)
}

// withinZone formats problems for a page that already names their zone.
func withinZone(all []client.Problem) (lines []string) {
	for _, p := range all {
		p.Zone, p.Message = "", withFix(p.Message, fixes[p.Code])
		if p.Code == "acme_disabled" {
			p.Message = "managed certificates are turned off; upload one on the TLS page, or ask an operator to enable ACME"
		}
		lines = append(lines, capitalize(p.String()))
	}
	return lines
}

// maxListedProblems limits the runtime problems above a page.
const maxListedProblems = 10

func describeRuntimeProblems(list *client.RuntimeProblems) (lines []string) {
	for _, p := range list.Items[:min(len(list.Items), maxListedProblems)] {
		seen := fmt.Sprintf("%d of %s", p.Nodes, count(list.Nodes, "node"))
		if !p.Since.IsZero() {
			seen += ", since " + p.Since.UTC().Format("2006-01-02 15:04 MST")
		}
		lines = append(lines, fmt.Sprintf("%s: %s (%s). Fix: %s.", capitalize(p.Object), p.Cause, seen, p.Fix))
	}
	if more := len(list.Items) + list.Omitted - len(lines); more > 0 {
		lines = append(lines, "And "+number(more)+" more.")
	}
	return lines
}

// rejectExisting shows err beside a field if it reports that the object already exists.
func rejectExisting(f *form.Form, name string, err error, fix string) {
	if e, ok := errors.AsType[*client.Error](err); ok && e.Code == "exists" {
		f.Reject(name, errors.New(withFix(e.Detail, fix)))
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
		byField[name] = append(byField[name], errors.New(withFix(p.Message, fixes[p.Code])))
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
				all = append(all, errors.New(withFix(p.Message, fixes[p.Code])))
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
	for _, p := range pick(len(e.Errors) > 0, e.Errors, []client.Problem{{Code: e.Code, Message: e.Detail}}) {
		field := f.Field(cmp.Or(fields[p.Code], fields[p.Object], p.Object))
		if field == nil || !f.Applies(field) {
			return err
		}
		byField[field.Name] = append(byField[field.Name], errors.New(p.Message))
	}
	for name, all := range byField {
		f.Reject(name, errors.Join(all...))
	}
	return err
}
