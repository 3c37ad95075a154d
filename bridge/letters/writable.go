package letters

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// This file checks, without changing anything, whether a file could be written.

// CheckWritable returns an error if the file can neither be opened for appending nor created.
func CheckWritable(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND, 0)
	if err == nil {
		return f.Close()
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	dir := filepath.Dir(path)
	if err := mayCreateIn(dir); err != nil {
		return fmt.Errorf("cannot create %s: %w; create the directory %s and make it writable", path, err, dir)
	}
	return nil
}
