package strictyaml

import (
	"bytes"
	"errors"
	"io"
	"regexp"

	"go.yaml.in/yaml/v3"
)

var (
	errorPrefix = regexp.MustCompile(`^yaml: (line \d+: )?`)
	// needsQuotes matches a line with a value that starts with YAML syntax or contains ": ".
	needsQuotes = regexp.MustCompile("(^|[:,\\[-])\\s*[!&*@%`\"'|>{]|: .*:( |$)")
)

// parse returns the first two documents in r, or as many as there are.
func parse(r io.Reader) ([]*yaml.Node, error) {
	var documents []*yaml.Node
	for decoder := yaml.NewDecoder(r); len(documents) < 2; {
		n := new(yaml.Node)
		if err := decoder.Decode(n); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		documents = append(documents, n)
	}
	return documents, nil
}

// syntaxProblem locates a parse error. The parser often names the start of the enclosing block, so
// this searches backwards for the fewest lines that still fail in the same way. The last unread
// bytes of source were not reached by the parser.
func syntaxProblem(source []byte, unread int, err error) Problem {
	ends := []int{0} // ends[n] is the offset after line n
	for c := newCursor(source); len(ends) == 1 || len(c.rest) > unread; {
		c.seek(c.line+1, 1)
		ends = append(ends, len(source)-len(c.rest))
	}
	fails := func(lines int) bool {
		_, other := parse(bytes.NewReader(source[:ends[lines]]))
		return other != nil && other.Error() == err.Error()
	}
	line := len(ends) - 1
	for step := 1; step > 0; {
		if step < line && fails(line-step) {
			line, step = line-step, step*2
		} else {
			step /= 2
		}
	}
	message := errorPrefix.ReplaceAllString(err.Error(), "")
	if needsQuotes.Match(bytes.TrimSpace(source[ends[line-1]:ends[line]])) {
		message += "; if the value is text, put all of it in single quotes"
	}
	return Problem{line, message}
}
