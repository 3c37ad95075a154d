// Package knownfields lets a client replace an object without removing the fields that it does not
// know. The client names the fields that it knows, and the server keeps the saved values of the rest.
package knownfields

import (
	"cmp"
	"fmt"
	"iter"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// maxText limits the text of a Set, in bytes.
const maxText = 8 << 10

// everything is the text of the nil Set.
const everything = "*"

// A Set holds the JSON names of an object's fields, each with the Set of its own fields. The Set of
// a map or list describes its entries. The nil Set has every field.
type Set map[string]Set

// Of returns the fields of a type.
func Of(t reflect.Type) Set { return setOf(t, nil) }

func setOf(t reflect.Type, enclosing []reflect.Type) Set {
	if slices.Contains(enclosing, t) { // a recursive type has no finite list
		return nil
	}
	enclosing = append(enclosing, t)
	switch t.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice:
		return setOf(t.Elem(), enclosing)
	case reflect.Struct:
		s := Set{}
		for name, field := range jsonFields(t) {
			s[name] = setOf(field.Type, enclosing)
		}
		if len(s) > 0 {
			return s
		}
	}
	return nil
}

// jsonFields iterates over the encoded fields of a struct, including those that it embeds.
func jsonFields(t reflect.Type) iter.Seq2[string, reflect.StructField] {
	return func(yield func(string, reflect.StructField) bool) {
		for _, field := range reflect.VisibleFields(t) {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			inlined := field.Anonymous && name == ""
			if inlined || name == "-" || !field.IsExported() {
				continue
			}
			if !yield(cmp.Or(name, field.Name), field) {
				return
			}
		}
	}
}

var fieldPath = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`)

// Parse reads a list such as "origins,auth.users". A field that is listed without any of its own
// fields includes them all.
func Parse(text string) (Set, error) {
	if text == everything {
		return nil, nil
	}
	if len(text) > maxText {
		return nil, fmt.Errorf("%d bytes exceeds the limit of %d", len(text), maxText)
	}
	var s Set
	for path := range strings.SplitSeq(text, ",") {
		path = strings.TrimSpace(path)
		if !fieldPath.MatchString(path) {
			return nil, fmt.Errorf("%.80q is not a field; write a list such as origins,auth.users", path)
		}
		s = add(s, path)
	}
	return s, nil
}

// add inserts a path into a Set that is being built, and returns that Set.
func add(s Set, path string) Set {
	if path == "" {
		return s
	}
	if s == nil {
		s = Set{}
	}
	name, rest, _ := strings.Cut(path, ".")
	s[name] = add(s[name], rest)
	return s
}

// String returns the form that Parse reads.
func (s Set) String() string {
	if s == nil {
		return everything
	}
	paths := s.paths("")
	slices.Sort(paths)
	return strings.Join(paths, ",")
}

func (s Set) paths(prefix string) (all []string) {
	for name, inner := range s {
		if inner == nil {
			all = append(all, prefix+name)
		}
		all = append(all, inner.paths(prefix+name+".")...)
	}
	return all
}

// Covers reports whether s has every field that other lists.
func (s Set) Covers(other Set) bool {
	if s == nil {
		return true
	}
	for name, wanted := range other {
		inner, ok := s[name]
		if !ok || !inner.Covers(wanted) {
			return false
		}
	}
	return true
}
