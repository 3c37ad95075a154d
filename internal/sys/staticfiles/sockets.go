package staticfiles

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path"
	"strings"
	"syscall"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// backlogPause is the time between two attempts to connect to a socket whose backlog is full.
const backlogPause = 10 * time.Millisecond

// A SocketError reports that a zone cannot connect to a Unix socket on this node. Its text reveals
// nothing about the paths that the zone may not use.
type SocketError struct {
	Path string
	// Err is as in DirectoryError, or one of the errors below.
	Err error
}

func (e *SocketError) Error() string { return "socket " + e.Path + " " + e.Err.Error() }
func (e *SocketError) Unwrap() error { return e.Err }

// The further reasons in a SocketError.
var (
	ErrLinked     = errors.New("is a link, or has one in its path")
	ErrNotSocket  = errors.New("is another kind of file")
	ErrUnwritable = errors.New("cannot be opened by the node's user")
)

// DialSocket connects a zone to a Unix socket. Its path needs the same permissions as a directory, but
// must have no link below the allowed root. The error is a *SocketError, unless the socket's server
// does not accept the connection.
func (s *Store) DialSocket(ctx context.Context, zoneID, socket string) (net.Conn, error) {
	base, below, err := s.locateSocket(zoneID, socket)
	if err != nil {
		return nil, &SocketError{socket, err}
	}
	for {
		conn, err := connectBelow(ctx, base, below)
		if err == nil {
			return conn, nil
		}
		if errors.Is(err, ErrLinked) {
			return nil, s.linkedSocket(zoneID, socket)
		}
		// Unlike TCP, a Unix socket does not let a client wait while its backlog is full.
		if !errors.Is(err, syscall.EAGAIN) {
			return nil, socketError(socket, err)
		}
		wait.Sleep(ctx, backlogPause)
	}
}

// linkedSocket returns the error for a link. It names the target only if the zone may use that path.
func (s *Store) linkedSocket(zoneID, socket string) error {
	target, err := realPath(socket)
	if err != nil || target == socket { // a hard link has no target
		return &SocketError{socket, ErrLinked}
	}
	if _, _, err := s.locateSocket(zoneID, target); err != nil {
		return &SocketError{socket, ErrLinked}
	}
	return &SocketError{socket, fmt.Errorf("%w; use its target, %s", ErrLinked, target)}
}

// socketHandle is a socket's file whose path has been checked. alias leads to it while it is open.
type socketHandle struct {
	file  *os.File
	alias string
}

// locateSocket checks that a zone may use a socket. It splits the path into a directory that the
// node's operator has named, and the segments that must not be links.
func (s *Store) locateSocket(zoneID, socket string) (base string, below []string, _ error) {
	if s == nil {
		return "", nil, ErrNotAllowed
	}
	// Take the widest root, because a tenant may be able to replace a root that lies in another.
	for _, root := range s.config.Roots {
		if filename.Within(socket, root) && (base == "" || len(root) < len(base)) {
			base = root
		}
	}
	if base == "" {
		return "", nil, ErrNotAllowed
	}
	if err := s.config.Permit(zoneID, socket, socket); err != nil {
		return "", nil, err
	}
	if !filename.Public(strings.TrimPrefix(socket, base)) {
		return "", nil, ErrPrivate
	}
	if base == socket {
		base = path.Dir(socket)
	}
	rest := strings.TrimLeft(strings.TrimPrefix(socket, base), "/")
	base, err := realPath(base)
	if err != nil {
		return "", nil, reason(err)
	}
	for _, private := range s.config.Private {
		if private, err = realPath(private); err != nil || filename.Within(path.Join(base, rest), private) {
			return "", nil, ErrPrivate
		}
	}
	return base, strings.Split(rest, "/"), nil
}

// socketError classifies an error of connectBelow, which may name another path than the zone's.
func socketError(socket string, err error) error {
	switch {
	case errors.Is(err, ErrNotSocket), errors.Is(err, ErrUnwritable):
		return &SocketError{socket, err}
	case errors.Is(err, fs.ErrPermission):
		return &SocketError{socket, ErrUnwritable}
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return &SocketError{socket, ErrMissing}
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return &net.OpError{Op: "dial", Net: "unix", Addr: &net.UnixAddr{Name: socket, Net: "unix"}, Err: op.Err}
	}
	return &SocketError{socket, reason(err)}
}

// carried is both the key and the value in a context.
type carried struct{ files *Store }

// NewContext returns a context that carries s to the exported packages that connect to origins.
func NewContext(ctx context.Context, s *Store) context.Context {
	return context.WithValue(ctx, carried{}, carried{s})
}

// FromContext returns the store that ctx carries, or nil.
func FromContext(ctx context.Context) *Store {
	c, _ := ctx.Value(carried{}).(carried)
	return c.files
}
