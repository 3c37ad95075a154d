package zone

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/internal/text/duration"
)

// byDefault is displayed for an unset setting that has no fixed default value.
const byDefault = "default"

// setting is a row of the table in package settings, bound to its field.
type setting struct {
	*settings.Setting
	index []int
}

// textSettings returns the settings that have a text form, in field order.
var textSettings = sync.OnceValue(func() (all []setting) {
	for s := range settings.In(settings.Zone) {
		if !s.FormOnly {
			all = append(all, setting{s, s.Index(reflect.TypeFor[Settings]())})
		}
	}
	slices.SortFunc(all, func(a, b setting) int { return slices.Compare(a.index, b.index) })
	return all
})

// text returns the text of the setting's field in s, and a function that sets the field from text.
// It panics for a map, whose entries have keys of their own.
func (t setting) text(s *Settings) (shown string, set func(string) error) {
	switch p := reflect.ValueOf(s).Elem().FieldByIndex(t.index).Addr().Interface().(type) {
	case *bool:
		return onOff(*p), func(v string) (err error) { *p, err = parseOnOff(v); return err }
	case *string:
		return cmp.Or(*p, t.Default), func(v string) error { *p = v; return nil }
	case *[]string:
		return cmp.Or(strings.Join(*p, ","), byDefault), func(v string) error {
			if *p = nil; v != byDefault {
				*p = strings.FieldsFunc(v, func(r rune) bool { return r == ',' || r == ' ' })
			}
			return nil
		}
	case **Percent:
		if shown = t.Default; *p != nil {
			shown = (*p).String()
		}
		return shown, func(v string) (err error) { *p = new(Percent); **p, err = ParsePercent(v); return err }
	case *Duration:
		return scalarText(p, cmp.Or(t.Default, byDefault), func(v string) (Duration, error) { return ParseDuration(duration.WithUnit(t.Key, v)) })
	case *Size:
		return scalarText(p, cmp.Or(t.Default, byDefault), ParseSize)
	case *Name:
		return scalarText(p, byDefault, ParseName)
	case *Mailbox:
		return scalarText(p, byDefault, ParseMailbox)
	case *uint32:
		for _, f := range s.SOA.seconds() {
			if f.v == p {
				return decimal(f.effective()), f.parse
			}
		}
	}
	panic("the type of setting " + t.Key + " has no text form")
}

type scalar interface {
	comparable
	fmt.Stringer
}

// scalarText implements setting.text for a value whose zero is written as the word unset.
func scalarText[T scalar](p *T, unset string, parse func(string) (T, error)) (shown string, set func(string) error) {
	var zero T
	if shown = unset; *p != zero {
		shown = (*p).String()
	}
	return shown, func(v string) (err error) {
		if *p = zero; v != unset {
			*p, err = parse(v)
		}
		return err
	}
}

func (f soaSeconds) parse(v string) error {
	if seconds, err := duration.Seconds(v); err == nil {
		v = decimal(seconds)
	}
	least := uint64(1)
	if f.zero != nil {
		least = 0
	}
	n, err := parseNumber(v, "seconds", least, uint64(MaxTTL))
	f.set(uint32(n))
	return err
}

func onOff(b bool) string {
	if b {
		return "on"
	}
	return "off"
}

func parseOnOff(s string) (bool, error) {
	switch strings.ToLower(s) {
	case "on", "true", "yes":
		return true, nil
	case "off", "false", "no":
		return false, nil
	}
	return false, fmt.Errorf("%s: use on or off", quote(s))
}

// SettingKeys lists the keys accepted by [Settings.Set], in field order. Error pages are
// represented by the example key "error_pages.503", and checks by "checks.home".
func SettingKeys() []string {
	var keys []string
	for _, t := range textSettings() {
		keys = append(keys, t.TextKey())
	}
	return keys
}

// Set changes one setting from text, as in a KEY=VALUE argument. key is the JSON name, with dots
// for nested fields such as soa.refresh or error_pages.503. Lists are comma-separated, and booleans
// are on or off. An empty value restores the default. On success s is normalised; on error it is
// unchanged.
func (s *Settings) Set(key, value string) error {
	next := *s
	next.ErrorPages = maps.Clone(s.ErrorPages)
	if err := next.set(key, value); err != nil {
		return fmt.Errorf("setting %s: %w", key, err)
	}
	n, err := next.Normalize()
	if err != nil {
		return fmt.Errorf("setting %s: %w", key, err)
	}
	*s = n
	return nil
}

func (s *Settings) set(key, value string) error {
	if name, ok := strings.CutPrefix(key, "checks."); ok {
		return s.setCheck(name, value)
	}
	if status, ok := strings.CutPrefix(key, "error_pages."); ok {
		if value == "" {
			delete(s.ErrorPages, status)
			return checkPageStatus(status)
		}
		if s.ErrorPages == nil {
			s.ErrorPages = make(map[string]string, 1)
		}
		s.ErrorPages[status] = value
		return nil
	}
	for _, t := range textSettings() {
		if t.Key != key || t.Entry != "" {
			continue
		}
		if value == "" {
			value, _ = t.text(new(Settings))
		}
		_, set := t.text(s)
		return set(value)
	}
	return fmt.Errorf("there is no such setting; use %s", joinWords(SettingKeys()))
}

// SettingChange is one setting that differs.
type SettingChange struct{ Label, Old, New string }

// SettingsDiff returns the settings that differ between a and b, in field order. Both must be
// normalised. Entries are formatted for a plan, as in {"trace sampling", "1.00%", "100.00%"}. Error
// pages are shown by size.
func SettingsDiff(a, b Settings) []SettingChange {
	var out []SettingChange
	for _, t := range textSettings() {
		switch t.Key {
		case "error_pages":
			out = append(out, pagesDiff(a.ErrorPages, b.ErrorPages)...)
		case "checks":
			out = append(out, checksDiff(a.Checks, b.Checks)...)
		default:
			old, _ := t.text(&a)
			if now, _ := t.text(&b); old != now {
				out = append(out, SettingChange{t.PlanLabel(), old, now})
			}
		}
	}
	return out
}

func pagesDiff(a, b map[string]string) []SettingChange {
	statuses := sortedUnique(append(sortedKeys(a), sortedKeys(b)...))
	var out []SettingChange
	for _, s := range statuses {
		old, was := a[s]
		now, is := b[s]
		if old == now && was == is {
			continue
		}
		show := func(page string, there bool) string {
			if !there {
				return byDefault
			}
			return fmt.Sprintf("%d bytes", len(page))
		}
		c := SettingChange{"error page " + s, show(old, was), show(now, is)}
		if c.Old == c.New {
			c.New += ", changed"
		}
		out = append(out, c)
	}
	return out
}
