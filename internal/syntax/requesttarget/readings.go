package requesttarget

import (
	"slices"
	"strings"
)

// Limits on the number and total size of the readings of one path.
const (
	maxReadings     = 64
	maxReadingBytes = 128 << 10
)

var reservedDecoder = strings.NewReplacer(
	"%21", "!", "%24", "$", "%26", "&", "%27", "'", "%28", "(", "%29", ")", "%2A", "*",
	"%2B", "+", "%2C", ",", "%3A", ":", "%3B", ";", "%3D", "=", "%40", "@",
)

// steps are what origins may do to a path before routing it, in any combination and order.
var steps = [...]func(string) string{
	mergeSlashes,
	decodeSlashes,
	decodeBackslashes,
	decodeReserved,
	StripParameters,
	func(path string) string { // some routers take ";" for the start of the query
		path, _, _ = strings.Cut(path, ";")
		return path
	},
}

func decodeSlashes(path string) string     { return strings.ReplaceAll(path, "%2F", "/") }
func decodeBackslashes(path string) string { return strings.ReplaceAll(path, "%5C", "/") }

func decodeReserved(path string) string {
	if !strings.Contains(path, "%") {
		return path
	}
	return reservedDecoder.Replace(path)
}

// StripParameters removes ";" and what follows it from each segment, as servlet containers do.
func StripParameters(path string) string {
	if !strings.Contains(path, ";") {
		return path
	}
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		segments[i], _, _ = strings.Cut(segment, ";")
	}
	return strings.Join(segments, "/")
}

// Fold decodes the separators and reserved characters of a path in normal form. The cache groups
// objects by the result, so that invalidating one spelling invalidates the others.
func Fold(path string) string {
	if !strings.Contains(path, "%") {
		return path
	}
	return mergeSlashes(decodeReserved(decodeBackslashes(decodeSlashes(path))))
}

// Lower converts the letters of a path in normal form to lower case. Its escapes stay as they are.
func Lower(path string) string {
	var lower []byte
	for i := 0; i < len(path); i++ {
		switch c := path[i]; {
		case c == '%':
			i += 2
		case 'A' <= c && c <= 'Z':
			if lower == nil {
				lower = []byte(path)
			}
			lower[i] += 'a' - 'A'
		}
	}
	if lower == nil {
		return path
	}
	return string(lower)
}

// Plain is a fast check that origins agree on the meaning of a forwarded target.
func Plain(target string) bool {
	for i := range len(target) {
		switch target[i] {
		case '%':
			if i+2 >= len(target) || strings.IndexByte(reserved+`\`, unhex(target[i+1])<<4|unhex(target[i+2])) >= 0 {
				return false
			}
		case ';', '\\':
			return false
		case '/':
			if i > 0 && target[i-1] == '/' {
				return false
			}
		case '?':
			return !strings.Contains(target[i:], ";")
		}
	}
	return true
}

// Readings returns the paths that an origin could take a forwarded path to mean, with canonical
// escapes. The first is the path itself. complete is false if there are too many to list.
func Readings(path string) (all []string, complete bool) {
	size := 0
	add := func(reading string) {
		if !slices.Contains(all, reading) {
			all, size = append(all, reading), size+len(reading)
		}
	}
	// URL parsers that follow WHATWG convert literal backslashes, but not encoded ones.
	for _, start := range [...]string{path, strings.ReplaceAll(path, `\`, "/")} {
		start, _ = normalizeEscapes(start, pathBytes, lenient)
		add(start)
		if strings.HasPrefix(start, "//") { // parsed as a URL reference, this begins with a host
			_, rest, _ := strings.Cut(strings.TrimLeft(start, "/"), "/")
			add("/" + rest)
		}
	}
	for i := 0; i < len(all); i++ {
		if len(all) > maxReadings || i > 0 && size > maxReadingBytes {
			return all[:i], false
		}
		for _, step := range steps {
			add(step(all[i]))
		}
	}
	return all, true
}

// QueryReadings returns the normal form of a forwarded query. If the query contains ";", it also
// returns the query as seen by origins that split parameters there.
func QueryReadings(query string) []string {
	all := slices.Compact([]string{query, strings.ReplaceAll(query, ";", "&")})
	for i := range all {
		all[i], _ = normalizeEscapes(all[i], queryBytes, lenient)
	}
	return all
}
