package textfile

import (
	"fmt"
	"io"
	"io/fs"
	"os"
)

// A TooLargeError reports input that exceeds a size limit.
type TooLargeError struct {
	Limit int64 // in bytes, before decoding
}

func (e *TooLargeError) Error() string {
	n, unit := e.Limit, "bytes"
	for _, larger := range []string{"KiB", "MiB"} {
		if n > 0 && n%1024 == 0 {
			n, unit = n/1024, larger
		}
	}
	return fmt.Sprintf("larger than the limit of %d %s", n, unit)
}

// ReadRaw reads r without decoding it. It returns a *TooLargeError if r has more than limit bytes.
func ReadRaw(r io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(data)) > limit {
		return nil, &TooLargeError{limit}
	}
	return data, nil
}

// Read reads and decodes r. It returns a *TooLargeError if r has more than limit bytes.
func Read(r io.Reader, limit int64) ([]byte, error) {
	data, err := ReadRaw(r, limit)
	if err != nil {
		return nil, err
	}
	return Decode(data), nil
}

// ReadRawFile is like ReadRaw for the file at path. Errors are of type *fs.PathError.
func ReadRawFile(path string, limit int64) ([]byte, error) { return readFile(path, limit, ReadRaw) }

// ReadFile is like Read for the file at path. Errors are of type *fs.PathError.
func ReadFile(path string, limit int64) ([]byte, error) { return readFile(path, limit, Read) }

func readFile(path string, limit int64, read func(io.Reader, int64) ([]byte, error)) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := read(f, limit)
	if _, named := err.(*fs.PathError); err != nil && !named {
		err = &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return data, err
}
