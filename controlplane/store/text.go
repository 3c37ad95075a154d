package store

import (
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// checkText rejects string arguments that contain NUL or invalid UTF-8. Postgres cannot store them,
// and SQLite is made to behave the same. The querier applies it to every statement. Byte slices are
// not checked.
func checkText(args []any) error {
	for _, a := range args {
		s, ok := a.(string)
		if !ok {
			v := reflect.ValueOf(a)
			if v.Kind() != reflect.String {
				continue
			}
			s = v.String()
		}
		at := strings.IndexByte(s, 0)
		why := "a NUL character (U+0000)"
		if at < 0 {
			if utf8.ValidString(s) {
				continue
			}
			why = "bytes that are not UTF-8"
			at = strings.IndexFunc(s, func(r rune) bool { return r == utf8.RuneError })
		}
		return &model.ProblemsError{Problems: []model.Problem{{
			Object: "text", Code: "text_invalid",
			Message: fmt.Sprintf("text must not contain %s: %s", why, excerpt(s, max(at, 0))),
		}}}
	}
	return nil
}

// excerpt quotes the part of s around byte offset at.
func excerpt(s string, at int) string {
	const around = 20
	return fmt.Sprintf("%q, byte %d", s[max(0, at-around):min(len(s), at+around)], at+1)
}
