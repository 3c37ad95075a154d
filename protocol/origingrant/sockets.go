package origingrant

import (
	"context"
	"errors"
	"net"

	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
	"github.com/guardyn-edge/guardyn/zone"
)

// DialSocket connects a zone to a Unix socket in files, whose Permit applies the grants of g. Like
// Gate.Dial, it waits for grants that the node has not received. g and files may be nil.
func DialSocket(ctx context.Context, g *Gate, files *staticfiles.Store, id zone.ID, path string) (net.Conn, error) {
	conn, err := files.DialSocket(ctx, string(id), path)
	undecided := func() bool { return errors.Is(CheckDirectory(g, id, path, path), ErrDirectoryUndecided) }
	if g != nil && errors.Is(err, ErrDirectoryUndecided) && g.awaitDecision(ctx, undecided) {
		return files.DialSocket(ctx, string(id), path)
	}
	return conn, err
}

// WatchSocket is like Gate.Watch for a connection from DialSocket.
func WatchSocket(g *Gate, id zone.ID, path string, conn net.Conn) (release func()) {
	if g == nil {
		return func() {}
	}
	return g.watch(id, conn, func() error { return CheckDirectory(g, id, path, path) })
}
