package zoneimport

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sort"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/text/newline"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// maxIncludes limits the $INCLUDE directives that one import follows.
const maxIncludes = 1000

// Source is the text of an import, and where it came from.
type Source struct {
	Name string
	Text []byte
	// Failed describes each $INCLUDE that could not be followed, by line of Text. The directive
	// stays in Text, so the parser rejects it together with any other invalid lines.
	Failed map[int]error
	// Labels names the record on each line of a zone transfer, whose text the user never sees.
	Labels []string
	spans  []span
}

// Label returns the name and type of the record on a line of a zone transfer, or "".
func (s *Source) Label(line int) string {
	if line < 1 || line > len(s.Labels) {
		return ""
	}
	return s.Labels[line-1]
}

// A span says that the lines of Text from start onwards are those of file from line onwards.
type span struct {
	start int
	file  string
	line  int
}

// Locate returns the file and line from which a line of s.Text came.
func (s *Source) Locate(line int) (string, int) {
	i := sort.Search(len(s.spans), func(i int) bool { return s.spans[i].start > line })
	if i == 0 {
		return s.Name, line
	}
	at := s.spans[i-1]
	return at.file, at.line + line - at.start
}

// Load reads a local file and replaces each $INCLUDE with the file that it names (RFC 1035 §5.1).
// limit applies to the total size. Only clients may call it, because the input chooses the paths.
func Load(path, apex string, limit int64) (*Source, error) {
	x := &expander{Source: Source{Name: path, Failed: map[int]error{}}, limit: limit}
	text, err := textfile.ReadFile(path, limit)
	if err != nil {
		return nil, err
	}
	if !bytes.Contains(text, []byte("$I")) && !bytes.Contains(text, []byte("$i")) {
		return &Source{Name: path, Text: text}, nil
	}
	x.size = int64(len(text))
	x.expand(text, []string{filepath.Clean(path)}, dns.Fqdn(apex), "")
	return &x.Source, nil
}

type expander struct {
	Source
	lines, includes int
	size, limit     int64
}

func (x *expander) write(line string) {
	x.Text = append(append(x.Text, strings.TrimSuffix(line, "\n")...), '\n')
	x.lines++
}

// mark records the source of the next line.
func (x *expander) mark(file string, line int) {
	x.spans = append(x.spans, span{x.lines + 1, file, line})
}

// expand appends text, the content of the last file in chain. As in BIND, an included file changes
// neither the origin nor the current owner of its parent.
func (x *expander) expand(text []byte, chain []string, origin, owner string) {
	file := chain[len(chain)-1]
	x.mark(file, 1)
	number, depth, restoreOwner := 0, 0, true
	for line := range strings.Lines(string(newline.ToLF(text))) {
		number++
		words, opened := scanLine(line)
		switch {
		case depth > 0 || len(words) == 0:
		case line[0] == ' ' || line[0] == '\t':
			if restoreOwner {
				line, restoreOwner = owner+line, false
			}
		case line[0] != '$':
			owner, restoreOwner = resolve(words[0], origin), false
		case strings.EqualFold(words[0], "$ORIGIN") && len(words) == 2:
			origin = resolve(words[1], origin)
		case strings.EqualFold(words[0], "$INCLUDE"):
			path, included, err := x.open(words[1:], chain)
			if err != nil {
				x.Failed[x.lines+1] = fmt.Errorf("$INCLUDE: %w", err)
				break
			}
			inner := origin
			if len(words) == 3 {
				inner = resolve(words[2], origin)
			}
			x.write("$ORIGIN " + inner)
			x.expand(included, append(chain, path), inner, owner)
			x.mark(file, number)
			line, restoreOwner = "$ORIGIN "+origin, true
		}
		depth = max(0, depth+opened)
		x.write(line)
	}
}

// open reads the file that the arguments of an $INCLUDE name. Name servers differ in how they
// resolve a relative path, so it tries the including file's directory, the first file's, and the
// working directory.
func (x *expander) open(args, chain []string) (path string, text []byte, err error) {
	if len(args) == 0 || len(args) > 2 {
		return "", nil, errors.New("write a file name and an optional origin")
	}
	if x.includes++; x.includes > maxIncludes {
		return "", nil, fmt.Errorf("an import can include at most %d files; combine them", maxIncludes)
	}
	var info fs.FileInfo
	for _, beside := range []string{chain[len(chain)-1], chain[0], "."} {
		if path = filepath.Clean(args[0]); !filepath.IsAbs(path) {
			path = filepath.Join(filepath.Dir(beside), path)
		}
		if info, err = os.Stat(path); err == nil {
			break
		}
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil, fmt.Errorf("%s: no such file; correct the path, or copy the file beside this one", args[0])
	case err != nil:
		return "", nil, err
	case !info.Mode().IsRegular():
		return "", nil, fmt.Errorf("%s is not a regular file", path)
	case slices.Contains(chain, path):
		return "", nil, fmt.Errorf("%s includes itself; remove the loop", path)
	case x.size+info.Size() > x.limit:
		return "", nil, fmt.Errorf("with %s, the import is %w", path, &textfile.TooLargeError{Limit: x.limit})
	}
	text, err = textfile.ReadFile(path, x.limit-x.size)
	x.size += int64(len(text))
	return path, text, err
}

func resolve(name, origin string) string {
	if name == "@" {
		return origin
	}
	if dns.IsFqdn(name) {
		return name
	}
	return strings.TrimSuffix(name, ".@") + "." + strings.TrimPrefix(origin, ".")
}

// token matches a quoted string, a comment, a parenthesis or a word of a zone file.
var token = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|;.*|[()]|(?:[^\s"();\\]|\\.)+`)

// scanLine returns the words of a line, and how many more parentheses it opens than it closes.
func scanLine(line string) (words []string, opened int) {
	for _, t := range token.FindAllString(line, -1) {
		switch t[0] {
		case ';':
		case '(':
			opened++
		case ')':
			opened--
		case '"':
			words = append(words, t[1:len(t)-1])
		default:
			words = append(words, t)
		}
	}
	return words, opened
}
