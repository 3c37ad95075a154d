package staticfiles

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/user"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/guardyn-edge/guardyn/internal/sys/socket"
)

// connectBelow connects to the socket that segments lead to from base, without following a link. It
// connects through the descriptor that it has checked, so replacing a segment has no effect.
func connectBelow(ctx context.Context, base string, segments []string) (net.Conn, error) {
	handle, err := openSocket(base, segments)
	if err != nil {
		return nil, err
	}
	defer handle.file.Close()
	conn, err := new(net.Dialer).DialContext(ctx, "unix", handle.alias)
	if errors.Is(err, fs.ErrPermission) {
		return nil, handle.refusal()
	}
	return conn, err
}

// refusal returns ErrUnwritable, with the group that may open the socket. It never suggests root's.
func (h socketHandle) refusal() error {
	var info unix.Stat_t
	if unix.Stat(h.alias, &info) != nil || info.Mode&unix.S_IWGRP == 0 || info.Gid == 0 {
		return ErrUnwritable
	}
	name := strconv.FormatUint(uint64(info.Gid), 10)
	if group, err := user.LookupGroupId(name); err == nil {
		name = group.Name
	}
	return fmt.Errorf("%w, who must be in the group %s", ErrUnwritable, name)
}

func openSocket(base string, segments []string) (_ socketHandle, err error) {
	const flags = unix.O_PATH | unix.O_NOFOLLOW | unix.O_CLOEXEC
	fd, err := unix.Open(base, flags, 0)
	if err != nil {
		return socketHandle{}, err
	}
	defer func() {
		if err != nil {
			unix.Close(fd)
		}
	}()
	var info unix.Stat_t
	for _, name := range segments {
		child, err := unix.Openat(fd, name, flags, 0)
		if err != nil {
			return socketHandle{}, err
		}
		unix.Close(fd)
		fd = child
		if err := unix.Fstat(fd, &info); err != nil {
			return socketHandle{}, err
		}
		if info.Mode&unix.S_IFMT == unix.S_IFLNK {
			return socketHandle{}, ErrLinked
		}
	}
	switch {
	case info.Mode&unix.S_IFMT != unix.S_IFSOCK:
		return socketHandle{}, ErrNotSocket
	case info.Nlink > 1: // a hard link
		return socketHandle{}, ErrLinked
	}
	alias := "/proc/self/fd/" + strconv.Itoa(fd)
	return socketHandle{os.NewFile(uintptr(fd), alias), alias}, nil
}

// DialAtOnce is a cheap first attempt for a caller that connects for every request. It checks the zone's
// grant each time, but the path only once per retention. It returns nil after any failure, for example if
// the server has restarted with a new socket. The caller then uses DialSocket.
func DialAtOnce(s *Store, zoneID, path string) net.Conn {
	if s == nil || s.config.Permit(zoneID, path, path) != nil {
		return nil
	}
	conn, retained := s.dialRetained(path)
	if !retained {
		s.retainSocket(zoneID, path)
		conn, _ = s.dialRetained(path)
	}
	return conn
}

func (s *Store) dialRetained(path string) (conn net.Conn, retained bool) {
	// The lock keeps the descriptor's number from passing to another file.
	s.mu.RLock()
	defer s.mu.RUnlock()
	handle, retained := s.sockets[path]
	if retained {
		conn, _ = socket.ConnectUnix(handle.alias)
	}
	return conn, retained
}

func (s *Store) retainSocket(zoneID, path string) {
	base, below, err := s.locateSocket(zoneID, path)
	if err != nil {
		return
	}
	handle, err := openSocket(base, below)
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beginRetention()
	if old, ok := s.sockets[path]; ok {
		old.file.Close()
	}
	s.sockets[path] = handle
}
