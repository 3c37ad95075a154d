package restart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// The socket has a private directory, because a client can choose the new process's environment.
const (
	socketDir  = "run"
	socketName = "restart.sock"
)

// clientTimeout limits the transfer of a request and of its reply.
const clientTimeout = 5 * time.Second

// ErrNotRunning means that no server is using a directory.
var ErrNotRunning = errors.New("no server is running")

// ErrDeclined means that Change.Confirm has stopped a restart.
var ErrDeclined = errors.New("not confirmed; the server keeps running as before")

// Change describes how the new process differs from the old one.
type Change struct {
	// Environ, if not empty, replaces the environment.
	Environ []string
	// Set becomes Process.Requested of the new process.
	Set map[string]string
	// Confirm, if not nil, is called before the handover. It gets Config.Notes of the new process, and the
	// old server's result for its Config.Proposal. The result is empty if that has failed.
	Confirm func(notes []string, result []byte) bool
}

// Request replaces the process that uses dir, and returns the ID of the new process once it is serving.
func Request(ctx context.Context, dir string, c Change) (pid int, err error) {
	conn, err := dial(dir, socketName)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	server := newChannel(conn)
	m, err := server.exchange(message{Environ: c.Environ, Set: c.Set, Review: c.Confirm != nil})
	if err == nil && m.Review {
		if !c.Confirm(m.Notes, m.Body) {
			return 0, ErrDeclined
		}
		m, err = server.exchange(message{})
	}
	return m.PID, cmp.Or(ctx.Err(), err)
}

// Ping returns nil if a server is using dir, and ErrNotRunning if it is certain that none is.
func Ping(dir string) error {
	conn, err := dial(dir, socketName)
	if err == nil {
		_ = conn.Close()
	}
	return err
}

func dial(dir, name string) (conn net.Conn, err error) {
	err = withSocketPath(dir, name, func(path string) error {
		conn, err = net.Dial("unix", path)
		return err
	})
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) {
		return nil, fmt.Errorf("%w in %s", ErrNotRunning, dir)
	}
	return conn, err
}

// withSocketPath calls use with the path of the socket in dir. A socket address holds only about 100
// bytes, so on Linux a long path is replaced with one through a descriptor.
func withSocketPath(dir, name string, use func(path string) error) error {
	parent, err := os.Open(filepath.Join(dir, socketDir))
	if err != nil {
		return err
	}
	defer parent.Close()
	path := filepath.Join(parent.Name(), name)
	if len(path) > 90 && runtime.GOOS == "linux" {
		path = fmt.Sprintf("/proc/self/fd/%d/%s", parent.Fd(), name)
	}
	if len(path) > 99 {
		return fmt.Errorf("%s is too long for a socket; use a shorter directory name", path)
	}
	return use(path)
}

// request is a pending restart or command. The zero value stands for a signal.
type request struct {
	message
	client *channel
}

func (r request) reply(pid int, err error) { r.send(result(pid, err)) }

func (r request) send(m message) {
	if r.client != nil {
		// A client that stops reading must not block the process.
		defer time.AfterFunc(clientTimeout, func() { _ = r.client.Close() }).Stop()
		_ = r.client.send(m) // the client may have left
		_ = r.client.Close()
	}
}

// requestListener receives the requests of one socket.
type requestListener struct {
	dir      string
	name     string
	listener *net.UnixListener
	next     chan request
	closed   chan struct{}
	running  sync.WaitGroup
}

// listenForRequests takes over the socket in dir, which the caller must have locked. After an error,
// the listener is valid but receives nothing.
func listenForRequests(dir, name string) (*requestListener, error) {
	l := &requestListener{dir: filepath.Join(dir, socketDir), name: name, next: make(chan request), closed: make(chan struct{})}
	if err := cmp.Or(os.MkdirAll(l.dir, 0o700), os.Chmod(l.dir, 0o700)); err != nil {
		return l, err
	}
	err := withSocketPath(dir, name, func(path string) (err error) {
		// Rename the socket into place, so that the server never appears to be stopped.
		temp := path + ".new"
		_ = os.Remove(temp) // left by a crash
		if l.listener, err = net.ListenUnix("unix", &net.UnixAddr{Name: temp}); err != nil {
			return err
		}
		l.listener.SetUnlinkOnClose(false)
		l.running.Go(l.accept)
		return os.Rename(temp, path)
	})
	return l, err
}

func (l *requestListener) accept() {
	for {
		conn, err := l.listener.Accept()
		if err == nil {
			l.running.Go(func() { l.read(conn) })
			continue
		}
		select {
		case <-l.closed:
			return
		case <-time.After(time.Second): // out of descriptors, for example
		}
	}
}

func (l *requestListener) read(conn net.Conn) {
	_ = conn.SetReadDeadline(time.Now().Add(clientTimeout))
	client := newChannel(conn)
	m, err := client.receive()
	_ = conn.SetReadDeadline(time.Time{}) // a person may have to answer a review
	req := request{m, client}
	if err != nil {
		_ = conn.Close()
		return
	}
	select {
	case l.next <- req:
	case <-l.closed:
		req.reply(0, errors.New("the process was stopped or replaced concurrently; try again"))
	}
}

func (l *requestListener) close() {
	close(l.closed)
	if l.listener != nil {
		_ = l.listener.Close()
	}
	l.running.Wait()
}

// remove closes the listener and deletes its socket.
func (l *requestListener) remove() {
	l.close()
	_ = os.Remove(filepath.Join(l.dir, l.name)) // a leftover socket refuses connections
}
