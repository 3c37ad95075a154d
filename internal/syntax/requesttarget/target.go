// Package requesttarget parses HTTP request targets (RFC 9112 §3.2). It distinguishes three forms:
//
//   - The forwarded form is what the client sent, with dot segments resolved.
//   - The normal form also has canonical escapes and no repeated slashes. Rules see it.
//   - The readings are the other paths that an origin could take the forwarded form to mean.
package requesttarget

import (
	"errors"
	"strings"
)

// Errors that result in a 400 response.
var (
	errTarget = errors.New("the request target is malformed")
	errEscape = errors.New("the request target has a % that is not followed by two hexadecimal digits")
	errDots   = errors.New("the path has a dot segment next to an encoded slash, a backslash or a semicolon")
)

// Target is a valid request target.
type Target struct {
	// Forwarded is the path and query for the origin. It retains the "?" of an empty query.
	Forwarded string
	// Path and Query are in normal form.
	Path, Query string
}

// Parse validates a target in origin or absolute form. It does not allocate for a target that is
// in normal form and has no escapes.
func Parse(target string) (t Target, err error) {
	if t.Forwarded, err = originForm(target); err != nil {
		return Target{}, err
	}
	path, query, _ := strings.Cut(t.Forwarded, "?")
	if t.Path, err = normalizeEscapes(path, pathBytes, strict); err != nil {
		return Target{}, err
	}
	if t.Query, err = normalizeEscapes(query, queryBytes, lenient); err != nil {
		return Target{}, err
	}
	switch found, err := findDotSegments(t.Path); {
	case err != nil:
		return Target{}, err
	case found:
		t.Forwarded, t.Path = resolveDots(path)+t.Forwarded[len(path):], resolveDots(t.Path)
	}
	t.Path = mergeSlashes(t.Path)
	return t, nil
}

// Join returns the target with the given path and query.
func Join(path, query string) string {
	if query == "" {
		return path
	}
	return path + "?" + query
}

// originForm removes the scheme and authority, if any.
func originForm(target string) (string, error) {
	if strings.HasPrefix(target, "/") {
		return target, nil
	}
	_, rest, found := strings.Cut(target, "://")
	switch i := strings.IndexAny(rest, "/?"); {
	case !found:
		return "", errTarget
	case i < 0:
		return "/", nil
	case rest[i] == '?':
		return "/" + rest[i:], nil
	default:
		return rest[i:], nil
	}
}

// HasDotSegment reports whether path has a "." or ".." segment in any spelling.
func HasDotSegment(path string) bool {
	path, _ = normalizeEscapes(path, pathBytes, lenient)
	found, err := findDotSegments(path)
	return found || err != nil
}

// findDotSegments reports whether a path with canonical escapes has "." or ".." segments. It fails
// if only some origins would recognize one.
func findDotSegments(path string) (found bool, err error) {
	for at := 0; ; at++ {
		i := strings.IndexByte(path[at:], '.')
		if i < 0 {
			return found, nil
		}
		at += i
		before, after := path[:at], strings.TrimPrefix(path[at+1:], ".")
		begins, ends := strings.HasSuffix(before, "/"), after == "" || after[0] == '/'
		switch {
		case begins && ends:
			found = true
		case !begins && !strings.HasSuffix(before, "%2F") && !strings.HasSuffix(before, "%5C"):
		case ends || after[0] == ';' || strings.HasPrefix(after, "%2F") ||
			strings.HasPrefix(after, "%5C") || strings.HasPrefix(after, "%3B"):
			return false, errDots
		}
	}
}

// resolveDots removes dot segments (RFC 3986 §5.2.4) and leaves other bytes alone. As in nginx, ".."
// removes the last segment that is not empty.
func resolveDots(path string) string {
	var out []string
	directory := false
	for segment := range strings.SplitSeq(path[1:], "/") {
		directory = true
		switch strings.ReplaceAll(strings.ToLower(segment), "%2e", ".") {
		case ".":
		case "..":
			for removed := ""; removed == "" && len(out) > 0; {
				removed, out = out[len(out)-1], out[:len(out)-1]
			}
		default:
			out, directory = append(out, segment), false
		}
	}
	if directory {
		out = append(out, "")
	}
	return "/" + strings.Join(out, "/")
}

func mergeSlashes(path string) string {
	for strings.Contains(path, "//") {
		path = strings.ReplaceAll(path, "//", "/")
	}
	return path
}
