//go:build unix

package restart

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestSocketOutlivesListener(t *testing.T) {
	var s Sockets
	defer s.close()
	first, err := s.Listen("http", "127.0.0.1:0")
	must(t, err)
	address := first.Addr().String()
	must(t, first.Close())
	client, err := net.Dial("tcp", address)
	must(t, err)
	defer client.Close()
	if _, err := s.Listen("admin", address); err == nil {
		t.Error("two roles share one socket")
	}
	second, err := s.Listen("http", "127.0.0.1:0")
	must(t, err)
	queued, err := second.Accept()
	must(t, err)
	must(t, queued.Close())
	must(t, second.Close())

	s.Remove("http")
	if s.TCP("http", address) != nil {
		t.Error("a removed socket is still open")
	}
}

func TestMatches(t *testing.T) {
	for _, tt := range []struct {
		address, bound string
		want           bool
	}{
		{":80", "::", true},
		{"0.0.0.0:80", "::", true},
		{"127.0.0.1:0", "127.0.0.1", true},
		{"127.0.0.1:80", "::", false},
		{":80", "127.0.0.1", false},
		{":81", "::", false},
		{"80", "::", false},
	} {
		if got := matches(tt.address, net.ParseIP(tt.bound), 80); got != tt.want {
			t.Errorf("matches(%q, %s, 80) = %t", tt.address, tt.bound, got)
		}
	}
}

func TestCheckSupervisor(t *testing.T) {
	for name, tt := range map[string]struct {
		pid int
		env map[string]string
		ok  bool
	}{
		"container":         {1, nil, false},
		"Type=simple":       {7, map[string]string{"SYSTEMD_EXEC_PID": "7"}, false},
		"Type=notify":       {7, map[string]string{"SYSTEMD_EXEC_PID": "7", "NOTIFY_SOCKET": "@notify"}, true},
		"a shell in a unit": {7, map[string]string{"SYSTEMD_EXEC_PID": "6"}, true},
	} {
		err := Inherit(func(name string) string { return tt.env[name] }).checkSupervisor(tt.pid)
		if (err == nil) != tt.ok {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestRequestInLongDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), strings.Repeat("d", 200))
	must(t, os.MkdirAll(filepath.Join(dir, socketDir), 0o755))
	l, err := listenForRequests(dir, socketName)
	must(t, err)
	if info, err := os.Stat(l.dir); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the socket's directory is not private: %v, %v", info, err)
	}
	must(t, Ping(dir))
	go func() {
		req := <-l.next
		req.reply(len(req.Environ), nil)
	}()
	if pid, err := Request(t.Context(), dir, Change{Environ: []string{"A=1", "B=\xff"}}); pid != 2 || err != nil {
		t.Errorf("Request = %d, %v", pid, err)
	}
	l.close() // leaves the socket file, as a crash does
	if err := Ping(dir); !errors.Is(err, ErrNotRunning) {
		t.Errorf("Ping after close = %v", err)
	}
}

func TestHandoverWaitsForTheAnswer(t *testing.T) {
	dir := t.TempDir()
	l, err := listenForRequests(dir, socketName)
	must(t, err)
	defer l.close()
	for _, answer := range []bool{false, true} {
		confirmed := make(chan bool, 1)
		go func() {
			req := <-l.next
			confirmed <- new(runner).confirmed(t.Context(), req.client, message{Notes: []string{"note"}})
			req.reply(1, nil)
		}()
		_, err := Request(t.Context(), dir, Change{Confirm: func(notes []string, _ []byte) bool { return answer && len(notes) == 1 }})
		if got := <-confirmed; got != answer || errors.Is(err, ErrDeclined) == answer {
			t.Errorf("the answer %t arrives as %t, with %v", answer, got, err)
		}
	}
}
