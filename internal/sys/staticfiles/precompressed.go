package staticfiles

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
)

// ErrStale means that a precompressed copy is damaged, or was made from other content.
var ErrStale = errors.New("the compressed copy does not have the content of its file")

// A Decoder returns the decompressed content of src. It fails only if it cannot run now.
type Decoder func(src io.Reader) (io.ReadCloser, error)

// filePair identifies the versions of a file and its copy.
type filePair struct{ original, compressed stamp }

// OpenPrecompressed opens the file whose name is that of original with extension added. Modification
// times do not show whether such a copy is current, so each version is decompressed once and compared.
func OpenPrecompressed(s *Store, original File, extension string, decode Decoder) (File, error) {
	key := fileKey{original.site.Directory, original.name + extension}
	isDerived := original.name == ""
	if isDerived || s.isAbsent(key) {
		return File{}, fs.ErrNotExist
	}
	compressed, err := Open(s, original.site, key.name)
	if err != nil {
		s.noteAbsent(key)
		return File{}, err
	}
	current, err := s.copies.get(filePair{original.stamp, compressed.stamp}, func() (bool, error) {
		decoded, err := decode(Reader(compressed))
		if err != nil {
			return false, err
		}
		defer decoded.Close()
		return sameContent(decoded, Reader(original)), nil
	})
	if err == nil && !current {
		err = ErrStale
	}
	if err != nil {
		compressed.Close()
		return File{}, err
	}
	return compressed, nil
}

// sameContent stops at the first difference, so a copy that expands without end costs little.
func sameContent(decoded io.Reader, original *io.SectionReader) bool {
	const step = 32 << 10
	got, want := make([]byte, step), make([]byte, step)
	for rest := original.Size(); rest > 0; rest -= step {
		n := min(rest, step)
		_, decodeErr := io.ReadFull(decoded, got[:n])
		_, readErr := io.ReadFull(original, want[:n])
		if decodeErr != nil || readErr != nil || !bytes.Equal(got[:n], want[:n]) {
			return false
		}
	}
	_, err := io.ReadFull(decoded, got[:1])
	return errors.Is(err, io.EOF)
}
