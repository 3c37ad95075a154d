package http1

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestOnlyFilesGetTheLargerQueue(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	file, err := os.CreateTemp(t.TempDir(), "")
	must(err)
	defer file.Close()
	_, err = file.WriteString("0123456789") // the position is now at the end
	must(err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	must(err)
	defer client.Close()
	accepted, err := l.Accept()
	must(err)
	raw, err := accepted.(*net.TCPConn).SyscallConn()
	must(err)

	handler := func(w *Response, r *http.Request) {
		w.Header().Set("Content-Length", "3")
		w.WriteHeader(http.StatusOK)
		if r.RequestURI == "/file" {
			w.SendFileAt(file, 2, 3)
		} else {
			w.WriteString("234")
		}
	}
	s := NewServer(t.Context(), Config{Handler: handler, HeaderTimeout: time.Minute, IdleTimeout: time.Minute, WriteStall: time.Minute})
	go s.ServeConn(accepted)
	var queues []int
	responses := bufio.NewReader(client)
	for _, path := range []string{"/file", "/file", "/text", "/file"} {
		io.WriteString(client, "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n")
		response, err := http.ReadResponse(responses, nil)
		must(err)
		if body, err := io.ReadAll(response.Body); string(body) != "234" {
			t.Fatalf("%s: got %q and %v", path, body, err)
		}
		must(raw.Control(func(fd uintptr) {
			queue, _ := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT)
			queues = append(queues, queue)
		}))
	}
	if want := []int{4 << 20, 4 << 20, 128 << 10, 4 << 20}; !slices.Equal(queues, want) {
		t.Errorf("the kernel queues %v bytes, want %v", queues, want)
	}
}
