//go:build unix

package letters

import "golang.org/x/sys/unix"

func mayCreateIn(dir string) error { return unix.Access(dir, unix.W_OK|unix.X_OK) }
