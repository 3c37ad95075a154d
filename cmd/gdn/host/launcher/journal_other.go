//go:build !linux

package launcher

import (
	"io"
	"os"
)

// Stderr returns os.Stderr unchanged, because only Linux has a journal.
func Stderr() io.Writer { return os.Stderr }
