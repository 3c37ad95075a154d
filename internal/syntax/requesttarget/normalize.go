package requesttarget

import "strings"

// Normalize returns the normal form of a target for zones that forward that form. Unlike [Parse], it
// rejects invalid escapes in the query and encoded separators next to an empty segment.
func Normalize(target string) (path, query string, err error) {
	if target, err = originForm(target); err != nil {
		return "", "", err
	}
	path, query, _ = strings.Cut(target, "?")
	if path, err = NormalizePath(path); err != nil {
		return "", "", err
	}
	if query, err = NormalizeQuery(query); err != nil {
		return "", "", err
	}
	return path, query, nil
}

// NormalizeQuery is like [Normalize] for a query without its "?".
func NormalizeQuery(query string) (string, error) { return normalizeEscapes(query, queryBytes, strict) }

// NormalizePath is like [Normalize] for a path, which must begin with a slash.
func NormalizePath(path string) (string, error) {
	path, err := normalizeEscapes(path, pathBytes, strict)
	if err != nil {
		return "", err
	}
	if err := checkEscapedSeparators(path); err != nil {
		return "", err
	}
	if strings.Contains(path, "/.") {
		if strings.Contains(path, "/.;") || strings.Contains(path, "/..;") {
			return "", errTarget
		}
		path = resolveDots(path)
	}
	return mergeSlashes(path), nil
}

// checkEscapedSeparators rejects %2F or %5C next to an empty, "." or ".." segment. An origin that
// decodes them as slashes, as nginx does for %2F, would resolve a different path than the rules
// saw. Other uses, such as /projects/group%2Fname, are allowed. The escapes in path must already be
// normalised.
func checkEscapedSeparators(path string) error {
	if strings.IndexByte(path, '%') < 0 {
		return nil
	}
	escaped := false // the segment follows an escaped separator
	for i, begun := 1, 1; i <= len(path); i++ {
		step, now := 1, false
		switch {
		case i == len(path) || path[i] == '/':
		case path[i] == '%' && (path[i+1:i+3] == "2F" || path[i+1:i+3] == "5C"):
			step, now = 3, true
		default:
			continue
		}
		segment, _, _ := strings.Cut(path[begun:i], ";")
		if (escaped || now) && (segment == "." || segment == ".." || segment == "" && !(escaped && i == len(path))) {
			return errTarget
		}
		escaped = now
		i += step - 1
		begun = i + 1
	}
	return nil
}
