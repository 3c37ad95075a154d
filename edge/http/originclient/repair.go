package originclient

import (
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http/http1"
)

// repairHead rewrites a header section that failed strict parsing. The result is parsed strictly
// again, so a repair cannot introduce anything that the parser would reject.
func repairHead(head string) (string, error) {
	line, rest, _ := strings.Cut(head, "\n")
	fields, err := repairFields(rest)
	return repairStatusLine(strings.TrimSuffix(line, "\r")) + "\r\n" + fields, err
}

// repairStatusLine separates the parts of a status line with single spaces (RFC 9112 §4).
func repairStatusLine(line string) string {
	return strings.Join(strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' }), " ")
}

// repairFields rewrites header or trailer lines, up to and including the empty line. It accepts LF
// as a line ending, removes whitespace before a colon, unfolds lines (RFC 9112 §2.2, §5.1, §5.2),
// replaces control characters and drops lines without a valid name. It fails if a damaged line
// could affect framing.
func repairFields(text string) (string, error) {
	var out []byte
	previous := "" // the name of the last line, if it was retained
	for line := range strings.Lines(text) {
		if line = strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r"); line == "" {
			break
		}
		name, value, hasColon := strings.Cut(line, ":")
		folded := line[0] == ' ' || line[0] == '\t'
		switch {
		case strings.ContainsAny(line, "\r\x00"):
			return "", malformed("header line contains CR or NUL")
		case http1.Trim(line) == "":
			return "", malformed("header line has only whitespace")
		case hasColon && http1.IsToken(name) && withoutControls(value) == value:
			out, previous = AppendField(out, name, value), name
		case resemblesFraming(name) || folded && resemblesFraming(previous):
			return "", malformed("malformed Content-Length or Transfer-Encoding line")
		case folded && previous != "":
			out = append(out[:len(out)-2], " "+withoutControls(http1.Trim(line))+"\r\n"...)
		case !folded && hasColon && http1.IsToken(http1.Trim(name)):
			previous = http1.Trim(name)
			out = AppendField(out, previous, withoutControls(value))
		default:
			previous = ""
		}
	}
	return string(out) + "\r\n", nil
}

// resemblesFraming reports whether a lenient parser could read name as a framing header.
func resemblesFraming(name string) bool {
	letters := strings.Map(func(r rune) rune {
		if r < 'a' || r > 'z' {
			return -1
		}
		return r
	}, strings.ToLower(name))
	return strings.HasPrefix(letters, "contentlength") || strings.HasPrefix(letters, "transferencoding")
}

// withoutControls replaces control characters other than tabs with spaces.
func withoutControls(s string) string {
	b := []byte(s)
	for i, c := range b {
		if c < ' ' && c != '\t' || c == 0x7f {
			b[i] = ' '
		}
	}
	return string(b)
}
