package document

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"unicode/utf8"

	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// VersionOf returns the document's version field, or 0 if it has none. It fails if data is not a
// mapping or the version is malformed. It validates nothing else.
func VersionOf(data []byte) (uint64, error) {
	d := read(data, lenient)
	v, wrong := versionIn(d)
	if wrong != nil {
		return 0, &Error{[]Problem{*wrong}}
	}
	if p := d.Problems(); len(p) > 0 {
		return 0, &Error{[]Problem{{p[0].Line, p[0].Message}}}
	}
	if _, ok := d.Begin(); !ok {
		return 0, &Error{[]Problem{{1, "the file must contain a mapping of NAME: VALUE fields"}}}
	}
	return v, nil
}

// versionIn reads the version from the source text. It accepts only plain decimal integers up to
// MaxVersion, so that no parser reads 010 as octal or loses precision.
func versionIn(d *strictyaml.Document) (uint64, *Problem) {
	if !d.Has("/version") {
		return 0, nil
	}
	what := "the value is not a plain number"
	if _, _, text, ok := d.Scalar("version"); ok {
		v, err := strconv.ParseUint(text, 10, 64)
		switch {
		case text == "":
			what = "the value is empty"
		case err == nil && v <= MaxVersion && strconv.FormatUint(v, 10) == text:
			return v, nil
		default:
			what = fmt.Sprintf("%.80q is not valid", text)
		}
	}
	return 0, &Problem{d.Line("/version"), fmt.Sprintf("version: %s: use a whole number from 0 to %d in decimal "+
		"digits, or remove the field", what, int64(MaxVersion))}
}

// WithVersion returns data with its version set to v, inserting the field at the top if it is
// absent. The result is UTF-8, and keeps all other text, including comments. It fails if VersionOf
// fails or the result exceeds MaxBytes.
func WithVersion(data []byte, v uint64) ([]byte, error) {
	out, err := withVersion(data, v)
	if err == nil && len(out) > MaxBytes {
		return nil, fmt.Errorf("the document has %d bytes, more than %d", len(out), MaxBytes)
	}
	return out, err
}

func withVersion(data []byte, v uint64) ([]byte, error) {
	if _, err := VersionOf(data); err != nil {
		return nil, err
	}
	data = textfile.Decode(data)
	d := read(data, lenient)
	number := strconv.FormatUint(v, 10)
	if line, column, old, ok := d.Scalar("version"); ok {
		at := offset(data, line, column)
		if !bytes.HasPrefix(data[at:], []byte(old)) {
			return nil, fmt.Errorf("cannot locate the version value on line %d to update it", line)
		}
		return splice(data, at, len(old), number), nil
	}
	at, _ := d.Begin()
	if at.Flow {
		after := offset(data, at.Line, at.Column) + 1
		return splice(data, after, 0, `"version": `+number+map[bool]string{true: ", "}[at.Members > 0]), nil
	}
	begin := offset(data, at.Line, 0)
	indent := string(data[begin:offset(data, at.Line, at.Column)])
	return splice(data, begin, 0, indent+"version: "+number+"\n"), nil
}

var lineEnding = regexp.MustCompile(`\r\n?|\n`)

// offset converts a 1-based line and a 0-based character position to a byte offset.
func offset(data []byte, line, character int) int {
	at := 0
	for _, ending := range lineEnding.FindAllIndex(data, line-1) {
		at = ending[1]
	}
	for ; character > 0 && at < len(data); character-- {
		_, size := utf8.DecodeRune(data[at:])
		at += size
	}
	return at
}

func splice(data []byte, at, size int, text string) []byte {
	out := append([]byte{}, data[:at]...)
	return append(append(out, text...), data[at+size:]...)
}
