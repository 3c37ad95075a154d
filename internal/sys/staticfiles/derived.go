package staticfiles

import (
	"bytes"
	"io"
	"strconv"
)

// search identifies a version of a file, and a text to find in it.
type search struct {
	file stamp
	text string
}

// Name returns the name with which f was opened.
func Name(f File) string { return f.name }

// ReadIfContains returns the content of f if that contains text, and otherwise nil. The result must not be
// modified. It reads each version of a large file without the text only once.
func ReadIfContains(s *Store, f File, text string) ([]byte, error) {
	if f.Disk == nil {
		if bytes.Contains(f.Data, []byte(text)) {
			return f.Data, nil
		}
		return nil, nil
	}
	found, err := s.searches.get(search{f.stamp, text}, func() (bool, error) {
		content, err := io.ReadAll(Reader(f))
		return bytes.Contains(content, []byte(text)), err
	})
	if err != nil || !found {
		return nil, err
	}
	return io.ReadAll(Reader(f))
}

// Derive returns a file of the same type as f with other content. It has no date and no precompressed
// copy, because those describe only f.
func Derive(f File, content []byte) File {
	hash := hashBytes(content)
	return File{Data: content, Metadata: &Metadata{
		Size: int64(len(content)), ContentType: f.ContentType, ContentLength: []string{strconv.Itoa(len(content))},
		ETag: []string{`"` + hash + `"`}, hash: hash,
	}}
}
