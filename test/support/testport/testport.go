// Package testport reserves ports for test servers that need a port number before they start.
package testport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"sync"
	"syscall"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// The port range is below Linux's ephemeral range. An ephemeral port could be reassigned before the
// server binds it or while it restarts. It is above the fixed ports of the documentation's examples.
const (
	first, last = 18_000, 32_767
	// attempts is the maximum number of ports tried.
	attempts = 200
)

// Reserve returns a loopback address whose port is free for TCP and UDP. On Linux, no other caller
// on the machine gets that port until release is called or this process exits.
func Reserve() (addr string, release func(), err error) {
	for range attempts {
		port := first + rand.IntN(last-first+1)
		release, err := hold(port)
		if err != nil {
			continue
		}
		addr := fmt.Sprintf("127.0.0.1:%d", port)
		if probe(addr) == nil {
			return addr, release, nil
		}
		release()
	}
	return "", nil, errors.New("no port was found that is free for TCP and UDP")
}

// Addr reserves an address until the test ends. Connections to it are refused until the test binds
// it. Do not use the address of a closed listener instead: the kernel may give it to another test.
func Addr(t testing.TB) string {
	t.Helper()
	addr, release, err := Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return addr
}

// AwaitFree waits until a reserved address can be bound again. Call it before restarting a server
// in the test process: a child process that is just starting may have a copy of the closed listener.
func AwaitFree(t testing.TB, addr string) {
	t.Helper()
	testwait.Eventually(t, addr+" is free", func() error { return probe(addr) })
}

// NewServer is httptest.NewServer for a server whose clients outlive it. Its address stays reserved
// after Close. The server is closed when the test ends.
func NewServer(t testing.TB, handler http.Handler) *httptest.Server {
	t.Helper()
	l, err := net.Listen("tcp", Addr(t))
	if err != nil {
		t.Fatal(err)
	}
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler}}
	s.Start()
	t.Cleanup(s.Close)
	return s
}

// hold locks a port by binding an abstract Unix socket named after it. The kernel releases the
// socket when the process exits.
func hold(port int) (release func(), err error) {
	if runtime.GOOS != "linux" {
		return func() {}, nil
	}
	l, err := net.Listen("unix", fmt.Sprintf("@guardyn-test-port-%d", port))
	if err != nil {
		return nil, err
	}
	return func() { _ = l.Close() }, nil
}

// probe binds addr for TCP and UDP, and releases it again.
func probe(addr string) error {
	// A child process has a copy of every socket of its parent until it executes its program. A copy
	// of these sockets would keep the port bound after they are closed, so no child may start now.
	// On other systems, package net takes this lock itself.
	if runtime.GOOS == "linux" {
		detectProcessFeatures()
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	defer l.Close()
	u, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	return u.Close()
}

// detectProcessFeatures makes package os run its one-time check of the kernel, which starts a child
// without taking syscall.ForkLock.
var detectProcessFeatures = sync.OnceFunc(func() {
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		_ = self.Release()
	}
})
