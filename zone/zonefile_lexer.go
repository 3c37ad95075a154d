package zone

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// word is a zone file token, with quotes removed and escapes intact.
type word struct {
	text   string
	quoted bool
	// glued is true if no whitespace precedes the word, as for "h2" in alpn="h2".
	glued        bool
	line, column int
}

// entry is one directive or record: a line, or several joined by parentheses (RFC 1035 §5.1).
type entry struct {
	words []word
	line  int
	// indented is true if the entry starts with whitespace and so inherits the previous owner.
	indented bool
	// comment is the last comment of the entry, trimmed.
	comment string
	cut     bool // a comment starts directly after an unquoted word
	bad     bool // has a syntax error, already reported
}

// entryReader splits a zone file into entries.
type entryReader struct {
	in      *bufio.Reader // decoded text
	err     error         // why reading ended early
	buf     []byte        // the current line
	line    int
	hasNUL  bool
	report  func(line, column int, format string, args ...any)
	comment func(line int, text string) // called for every comment
}

// next returns the next entry that has words, or io.EOF.
func (r *entryReader) next() (entry, error) {
	for {
		e, err := r.read()
		if err != nil {
			return entry{}, err
		}
		if len(e.words) > 0 || e.bad {
			return e, nil
		}
	}
}

// read reads one entry, continuing across lines while a parenthesis is open.
func (r *entryReader) read() (entry, error) {
	var e entry
	var open []word // parentheses not yet closed
	size := 0
	for {
		line, err := r.readLine(MaxFileEntry - size)
		if errors.Is(err, io.EOF) {
			if e.line == 0 {
				return entry{}, io.EOF
			}
			break
		}
		first := e.line == 0
		if first {
			e.line = r.line
			e.indented = line != "" && (line[0] == ' ' || line[0] == '\t')
		}
		if err != nil {
			r.report(e.line, 0, "the entry has more than %d bytes", MaxFileEntry)
			e.bad = true
			return e, nil
		}
		size += len(line)
		open = r.split(&e, line, open)
		if len(open) == 0 {
			return e, nil
		}
	}
	for _, p := range open {
		r.report(p.line, p.column, "the parenthesis is not closed")
	}
	e.bad = true
	return e, nil
}

// maxEntryWords limits the memory of one entry. It allows a word for each octet of the longest
// record.
const maxEntryWords = 1<<16 + 16

var errLongEntry = errors.New("entry too long")

// readLine returns the next line without its line ending. It consumes an oversized line and returns
// errLongEntry.
func (r *entryReader) readLine(most int) (string, error) {
	r.buf = r.buf[:0]
	for more := true; more; {
		part, err := r.in.ReadSlice('\n')
		if len(r.buf) <= most {
			r.buf = append(r.buf, part...)
		}
		if more = errors.Is(err, bufio.ErrBufferFull); err != nil && !more && !errors.Is(err, io.EOF) {
			r.err = err
		}
	}
	if len(r.buf) == 0 || r.err != nil {
		return "", io.EOF
	}
	r.line++
	line := bytes.TrimSuffix(r.buf, []byte("\n"))
	if len(line) > most {
		return "", errLongEntry
	}
	return string(line), nil
}

const noBreakSpace = "\u00a0"

// inText reports whether the words so far include the type of a text record.
func (e *entry) inText() bool {
	return slices.ContainsFunc(e.words[:min(len(e.words), 5)], func(w word) bool { return w.isKeyword("TXT", "SPF", "AVC") })
}

// split appends a line's words to e and returns the parentheses that remain open.
func (r *entryReader) split(e *entry, line string, open []word) []word {
	start := -1 // start of the current unquoted word
	last := -1  // where the last word ended
	add := func(w word, from, to int) {
		w.glued, w.line, last = from == last, r.line, to
		e.words = append(e.words, w)
	}
	end := func(i int) {
		if start >= 0 {
			add(word{text: line[start:i], column: start + 1}, start, i)
			start = -1
		}
	}
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case len(e.words)+len(open) > maxEntryWords:
			r.report(e.line, 0, "the entry has more than %d words", maxEntryWords)
			e.bad = true
			return nil
		case c == ' ' || c == '\t':
			end(i)
		case c == ';':
			e.cut = e.cut || start >= 0 && strings.TrimSpace(line[i+1:]) != ""
			end(i)
			e.comment = strings.TrimSpace(line[i+1:])
			r.comment(r.line, e.comment)
			return open
		case c == '(':
			end(i)
			open = append(open, word{line: r.line, column: i + 1})
		case c == ')':
			end(i)
			if len(open) == 0 {
				r.report(r.line, i+1, "unmatched closing parenthesis")
				e.bad = true
				continue
			}
			open = open[:len(open)-1]
		case c == '"':
			end(i)
			n := closingQuote(line[i+1:])
			if n < 0 {
				r.report(r.line, i+1, "the quote is not closed on its line")
				e.bad = true
				return open
			}
			add(word{text: line[i+1 : i+1+n], quoted: true, column: i + 2}, i, i+n+2)
			i += n + 1
		case c == 0:
			if !r.hasNUL { // in another encoding, every line has one
				r.report(r.line, i+1, `%v, or escape it as \000`, textfile.ErrNUL)
			}
			r.hasNUL = true
			e.bad = true
			return open
		case i == 0 && strings.HasPrefix(line, textfile.Mark):
			r.report(r.line, 1, "%v", textfile.ErrMark)
			e.bad = true
			return open
		case c < ' ' || c == 0x7f:
			r.report(r.line, i+1, `a control character must be escaped as \%03d`, c)
			e.bad = true
		case c == noBreakSpace[0] && strings.HasPrefix(line[i:], noBreakSpace) && !e.inText():
			r.report(r.line, i+1, "found a no-break space, as in text copied from a web page; replace it with an ordinary space")
			e.bad = true
			return open
		default:
			if start < 0 {
				start = i
			}
			if c == '\\' && i+1 < len(line) {
				i++
			}
		}
	}
	end(len(line))
	return open
}

// closingQuote returns the index of the first unescaped quote in s, or -1.
func closingQuote(s string) int {
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '"':
			return i
		}
	}
	return -1
}

// fileDuration reads a TTL as BIND writes it: seconds, or numbers with the units w, d, h, m and s.
func fileDuration(s string) (uint32, error) {
	var total, n uint64
	have := false
	for i := range len(s) {
		c := s[i]
		if digit(c) {
			n, have = n*10+uint64(c-'0'), true
			if n > uint64(MaxTTL) {
				return 0, fmt.Errorf("ttl %s is over %d seconds (RFC 2181 §8)", quote(s), MaxTTL)
			}
			continue
		}
		unit, ok := map[byte]uint64{'s': 1, 'm': 60, 'h': 3600, 'd': 86400, 'w': 604800}[c|0x20]
		if !ok || !have {
			return 0, fmt.Errorf("ttl %s: write seconds, or units as in 1h30m", quote(s))
		}
		total += n * unit
		n, have = 0, false
	}
	if total += n; total > uint64(MaxTTL) {
		return 0, fmt.Errorf("ttl %s is over %d seconds (RFC 2181 §8)", quote(s), MaxTTL)
	}
	return uint32(total), nil
}
