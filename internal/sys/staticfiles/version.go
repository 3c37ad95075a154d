package staticfiles

import (
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"time"

	"github.com/zeebo/blake3"
)

const (
	// maxHashed is the size of the largest file whose content is hashed. Its first request waits for that.
	maxHashed = 32 << 20
	// timeResolution covers the coarsest timestamps of common file systems.
	timeResolution = 2 * time.Second
)

// stamp changes whenever the content of a file may have changed. Unlike a hash, it differs between nodes.
type stamp struct {
	device, inode uint64
	size          int64
	// changed is the inode's change time, which no program can set, in Unix nanoseconds.
	changed int64
	// seen is the current second while another write could still get the same change time, and
	// then 0.
	seen int64
}

func stampOf(info fs.FileInfo) stamp {
	s := systemStamp(info)
	s.size = info.Size()
	now := time.Now()
	if now.Sub(time.Unix(0, s.changed)) < timeResolution {
		s.seen = now.Unix()
	}
	return s
}

// Hash returns a hash of the content of f, or "" if f is too large to have one.
func Hash(f File) string { return f.hash }

// hashOf hashes the content of f, unless it is too large. It reads each version of a large file once.
func (s *Store) hashOf(f File) (string, error) {
	switch {
	case f.Disk == nil:
		return hashBytes(f.Data), nil
	case f.Size > maxHashed:
		return "", nil
	}
	return s.hashes.get(f.stamp, func() (string, error) { return copyAndHash(io.Discard, f) })
}

func hashBytes(content []byte) string {
	sum := blake3.Sum256(content)
	return formatHash(sum[:])
}

func formatHash(sum []byte) string { return hex.EncodeToString(sum[:16]) }

func copyAndHash(dst io.Writer, f File) (string, error) {
	hash := blake3.New()
	if _, err := io.Copy(io.MultiWriter(hash, dst), Reader(f)); err != nil {
		return "", err
	}
	return formatHash(hash.Sum(nil)), nil
}

var errOverwritten = errors.New("the file was overwritten while it was read")

// CopyHashed writes the content of f to dst. It fails unless that is the content which Hash describes.
func CopyHashed(dst io.Writer, f File) error {
	hash, err := copyAndHash(dst, f)
	if err == nil && hash != f.hash {
		return errOverwritten
	}
	return err
}
