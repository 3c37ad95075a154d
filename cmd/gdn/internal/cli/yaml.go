package cli

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// maxYAML is the maximum size in bytes of a file of rules, lists or other objects.
const maxYAML = 16 << 20

// A readFunc is textfile.Read or textfile.ReadRaw.
type readFunc func(r io.Reader, limit int64) ([]byte, error)

// readFile reads a file of at most limit bytes, or standard input for "-". It also returns the name
// to use in errors.
func (a *app) readFile(path string, limit int64) (data []byte, name string, err error) {
	return a.readWith(textfile.ReadRaw, path, limit)
}

// readText is like readFile, but decodes the text.
func (a *app) readText(path string, limit int64) (text []byte, name string, err error) {
	return a.readWith(textfile.Read, path, limit)
}

func (a *app) readWith(read readFunc, path string, limit int64) (data []byte, name string, err error) {
	r, name := a.Stdin, "standard input"
	a.readStdin = a.readStdin || path == "-"
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, path, err
		}
		defer f.Close()
		r, name = f, path
	}
	if data, err = read(r, limit); err != nil {
		return nil, name, fmt.Errorf("%s: %w", name, err)
	}
	return data, name, nil
}

// readYAML decodes one YAML document into v. Unknown or duplicate keys, tags and additional
// documents are reported with line numbers.
func (a *app) readYAML(path string, v any) error {
	data, name, err := a.readFile(path, maxYAML)
	if err != nil {
		return err
	}
	return decodeYAML(data, name, v)
}

// decodeYAML decodes one document into the pointer v, which is left unchanged on error.
func decodeYAML(data []byte, name string, v any) error {
	return yamlError(name, strictyaml.Read(data).Decode(v))
}

// yamlError combines a file's problems into one error. It returns nil if there are no problems.
func yamlError(name string, problems []strictyaml.Problem) error {
	switch len(problems) {
	case 0:
		return nil
	case 1:
		return errors.New(problems[0].In(name))
	}
	lines := make([]string, len(problems))
	for i, p := range problems {
		lines[i] = p.In(name)
	}
	return &lineErrors{summary: fmt.Sprintf("%s: %s", name, count(len(problems), "problem")), lines: lines}
}

// count formats n and noun, pluralizing the noun as needed.
func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
