//go:build !linux

package staticfiles

import (
	"context"
	"io/fs"
	"net"
	"os"
	"path/filepath"
)

// connectBelow connects to the socket that segments lead to from base, unless one of them is a
// symbolic link. These systems connect only by name, so it checks the path before and afterwards.
func connectBelow(ctx context.Context, base string, segments []string) (net.Conn, error) {
	name, err := checkSocket(base, segments)
	if err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unix", name)
	if err != nil {
		return nil, err
	}
	if _, err := checkSocket(base, segments); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// checkSocket returns the socket's path.
func checkSocket(name string, segments []string) (string, error) {
	var kind fs.FileMode
	for _, segment := range segments {
		name = filepath.Join(name, segment)
		info, err := os.Lstat(name)
		if err != nil {
			return "", err
		}
		if kind = info.Mode().Type(); kind == fs.ModeSymlink {
			return "", ErrLinked
		}
	}
	if kind != fs.ModeSocket {
		return "", ErrNotSocket
	}
	return name, nil
}

// DialAtOnce returns nil, because only Linux can connect to a socket that was checked earlier.
func DialAtOnce(*Store, string, string) net.Conn { return nil }
