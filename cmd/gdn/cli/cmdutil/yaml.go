package cmdutil

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/guardyn-edge/guardyn/internal/text/certfile"
	"github.com/guardyn-edge/guardyn/internal/text/newline"
	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// MaxYAML is the maximum size in bytes of a file of rules, lists or other objects.
const MaxYAML = 16 << 20

// A ReadFunc is textfile.Read or textfile.ReadRaw.
type ReadFunc func(r io.Reader, limit int64) ([]byte, error)

// ReadFile reads a file of at most limit bytes, or standard input for "-". It also returns the name
// to use in errors.
func (a *Invocation) ReadFile(path string, limit int64) (data []byte, name string, err error) {
	return a.readWith(textfile.ReadRaw, path, limit)
}

// ReadText is like ReadFile, but decodes the text.
func (a *Invocation) ReadText(path string, limit int64) (text []byte, name string, err error) {
	return a.readWith(textfile.Read, path, limit)
}

// ReadLines is ReadText for a file that has little or no grammar, such as a token or a password. Its
// lines end in LF. A NUL or a mark is refused, because it would become a part of the value.
func (a *Invocation) ReadLines(path string, limit int64) (text []byte, name string, err error) {
	text, name, err = a.ReadText(path, limit)
	if err := textfile.Check(text); err != nil {
		return nil, name, fmt.Errorf("%s: %w", name, err)
	}
	return newline.ToLF(text), name, err
}

func (a *Invocation) readWith(read ReadFunc, path string, limit int64) (data []byte, name string, err error) {
	r, name := a.Stdin, "standard input"
	a.ReadStdin = a.ReadStdin || path == "-"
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

// ReadYAML decodes one YAML document into v. Unknown or duplicate keys, tags and additional
// documents are reported with line numbers.
func (a *Invocation) ReadYAML(path string, v any) error {
	data, name, err := a.ReadFile(path, MaxYAML)
	if err != nil {
		return err
	}
	return DecodeYAML(data, name, v)
}

// DecodeYAML decodes one document into the pointer v, which is left unchanged on error.
func DecodeYAML(data []byte, name string, v any) error {
	return YAMLError(name, strictyaml.Read(data).Decode(v))
}

// YAMLError combines a file's problems into one error. It returns nil if there are no problems.
func YAMLError(name string, problems []strictyaml.Problem) error {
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
	return &LineErrors{Summary: fmt.Sprintf("%s: %s", name, Count(len(problems), "problem")), Lines: lines}
}

// Count formats n and noun, pluralizing the noun as needed.
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// ReadCA returns only the certificates of a file, so that a private key in it is never sent.
func ReadCA(path string) (string, error) {
	data, err := textfile.ReadRawFile(path, MaxPEMFile)
	if err != nil {
		return "", err
	}
	certs, err := certfile.Certificates(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return string(certfile.Encode(certs)), nil
}

// MaxPEMFile is the maximum size of a certificate or key file in bytes.
const MaxPEMFile = 256 << 10
