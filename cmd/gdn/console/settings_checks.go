package console

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// checkFields edits one declared check.
type checkFields struct {
	name                 *string
	text, sent, expected *form.Field
}

// bindChecks adds the fields of each declared check, and those of a new one. The returned function
// applies the edited ones to s.
func bindChecks(f *form.Form, s *zone.Settings) func() error {
	var all []checkFields
	for _, name := range slices.Sorted(maps.Keys(s.Checks)) {
		check := s.Checks[name]
		fields := newCheckFields(&name, "."+name, "Check "+name, check)
		all = append(all, fields)
		f.Add(fields.text)
		if check.URL != "" {
			f.Add(fields.sent, fields.expected)
		}
	}
	added := newCheckFields(new(string), "-new", "New check", zone.Check{})
	all = append(all, added)
	f.Add(form.Bind("checks-key", "Name of a new check", added.name), added.text, added.sent, added.expected)
	return func() (err error) {
		for _, fields := range all {
			err = cmp.Or(err, fields.apply(s))
		}
		return err
	}
}

func newCheckFields(name *string, suffix, label string, c zone.Check) checkFields {
	sent := form.Bind("request_headers"+suffix, label+": request headers", new(c.RequestHeaders))
	expected := form.Bind("response_headers"+suffix, label+": expected response headers", new(c.ResponseHeaders))
	return checkFields{
		name:     name,
		text:     form.Bind("checks"+suffix, label, new(zonediff.CheckText(c))).As(form.Area),
		sent:     sent.As(form.Area).Hint(`One "Name: value" on each line.`),
		expected: expected.As(form.Area).Hint(`One "Name" or "Name: part of its value" on each line.`),
	}
}

// apply saves the edits in s, and marks the field that is invalid.
func (c checkFields) apply(s *zone.Settings) error {
	if c.text.Edited() {
		// This drops the headers, which the fields below restore.
		if c.text.Error = s.Set("checks."+*c.name, c.text.Value); c.text.Error != nil {
			return c.text.Error
		}
	}
	check, exists := s.Checks[*c.name]
	if !exists || strings.TrimSpace(c.text.Value) == "" {
		return nil
	}
	check.RequestHeaders, check.ResponseHeaders = c.sent.Value, ""
	if check, c.sent.Error = check.Normalize(); c.sent.Error != nil {
		return c.sent.Error
	}
	check.ResponseHeaders = c.expected.Value
	if check, c.expected.Error = check.Normalize(); c.expected.Error != nil {
		return c.expected.Error
	}
	s.Checks[*c.name] = check
	return nil
}
