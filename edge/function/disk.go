package function

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

// disk manages the on-disk compilation cache. wazero names its cache files by its own hash and
// barely validates them. Each program therefore has a sidecar file, <key>.code, holding the cache
// file's name and BLAKE3-256 hash. A cache file is used only if that hash matches.
type disk struct {
	dir   string
	known map[string]bool // cache file paths, relative to dir
}

const codeSuffix = ".code"

func openDisk(dir string) (*disk, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	d := &disk{dir: dir, known: make(map[string]bool)}
	return d, d.files(func(path string) error {
		d.known[path] = true
		return nil
	})
}

// files calls f with the path of each cache file, relative to dir.
func (d *disk) files(f func(path string) error) error {
	return filepath.WalkDir(d.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.HasSuffix(path, codeSuffix) {
			return err
		}
		if path, err = filepath.Rel(d.dir, path); err != nil {
			return err
		}
		return f(path)
	})
}

func (d *disk) notePath(key [32]byte) string {
	return filepath.Join(d.dir, hex.EncodeToString(key[:])+codeSuffix)
}

// read returns the path and hash from a program's sidecar file. ok is false if it is missing or
// invalid.
func (d *disk) read(key [32]byte) (path, hash string, ok bool) {
	text, err := os.ReadFile(d.notePath(key))
	if err != nil {
		return "", "", false
	}
	path, hash, ok = strings.Cut(strings.TrimSuffix(string(text), "\n"), " ")
	if !ok || !filepath.IsLocal(path) || len(hash) != 64 {
		return "", "", false
	}
	return path, hash, true
}

func (d *disk) hash(path string) (string, error) {
	b, err := os.ReadFile(filepath.Join(d.dir, path))
	if err != nil {
		return "", err
	}
	sum := blake3.Sum256(b)
	return hex.EncodeToString(sum[:]), nil
}

// check reports whether a program's cache file exists and is intact. It deletes the file otherwise.
func (d *disk) check(key [32]byte) bool {
	path, want, ok := d.read(key)
	if ok {
		if got, err := d.hash(path); err == nil && got == want {
			return true
		}
	}
	d.drop(key)
	return false
}

// drop deletes a program's cache file. If the file's name is unknown, drop deletes every cache file
// that has no sidecar.
func (d *disk) drop(key [32]byte) {
	path, _, ok := d.read(key)
	_ = os.Remove(d.notePath(key)) // best effort; check verifies the hash again
	if ok {
		_ = os.Remove(filepath.Join(d.dir, path))
		delete(d.known, path)
		return
	}
	_ = d.prune(func([32]byte) bool { return true })
}

// note writes the sidecar for the cache file that wazero just created, and deletes the file it
// replaces. written is false if wazero reused code from disk or memory.
func (d *disk) note(key [32]byte) (written bool, err error) {
	var fresh []string
	err = d.files(func(path string) error {
		if !d.known[path] {
			fresh = append(fresh, path)
			d.known[path] = true
		}
		return nil
	})
	if err != nil || len(fresh) == 0 {
		return false, err
	}
	if len(fresh) > 1 {
		return true, fmt.Errorf("found %d new files in %s, expected one", len(fresh), d.dir)
	}
	if before, _, ok := d.read(key); ok && before != fresh[0] {
		_ = os.Remove(filepath.Join(d.dir, before)) // built for another runtime or CPU; prune retries
		delete(d.known, before)
	}
	hash, err := d.hash(fresh[0])
	if err != nil {
		return true, err
	}
	return true, durable.WriteFile(d.notePath(key), []byte(fresh[0]+" "+hash+"\n"), 0o600)
}

// prune deletes the files of unused programs and cache files without a sidecar.
func (d *disk) prune(live func(key [32]byte) bool) error {
	notes, err := filepath.Glob(filepath.Join(d.dir, "*"+codeSuffix))
	if err != nil {
		return err
	}
	keep := make(map[string]bool)
	var problems []error
	for _, note := range notes {
		var key [32]byte
		raw, err := hex.DecodeString(strings.TrimSuffix(filepath.Base(note), codeSuffix))
		if err == nil && len(raw) == len(key) {
			copy(key[:], raw)
			if path, _, ok := d.read(key); ok && live(key) {
				keep[path] = true
				continue
			}
		}
		problems = append(problems, os.Remove(note))
	}
	problems = append(problems, d.files(func(path string) error {
		if keep[path] {
			return nil
		}
		delete(d.known, path)
		return os.Remove(filepath.Join(d.dir, path))
	}))
	return errors.Join(problems...)
}
