package strictyaml

import (
	"fmt"
	"reflect"
	"strings"
)

// UnknownField describes the unknown field at path, whose last part is name. It suggests the most
// similar known name, if that is close enough to be a typing error.
func UnknownField(path, name string, known []string) string {
	name = strings.ReplaceAll(strings.ToLower(name), "-", "_")
	if near := Nearest(name, known); near != "" {
		return fmt.Sprintf("unknown field %q; did you mean %s?", path, near)
	}
	return fmt.Sprintf("unknown field %q", path)
}

// Nearest returns the known name of which name is likely a misspelling, or "".
func Nearest(name string, known []string) (nearest string) {
	limit := min(len(name)/4, 2)
	for _, k := range known {
		if max(len(k)-len(name), len(name)-len(k)) > limit {
			continue
		}
		if d := editDistance(name, k); d <= limit {
			nearest, limit = k, d-1
		}
	}
	return nearest
}

// fieldNames returns the JSON names of the tagged fields of t, if it is a struct.
func fieldNames(t reflect.Type) (names []string) {
	if t == nil || t.Kind() != reflect.Struct {
		return nil
	}
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			names = append(names, name)
		}
	}
	return names
}

// editDistance returns the Levenshtein distance between the bytes of a and b.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
