//go:build integration

package h2server

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/summerwind/h2spec"
	"github.com/summerwind/h2spec/config"
)

func listenLoopback(t *testing.T) *net.TCPListener {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func TestIntegrationH2spec(t *testing.T) {
	l := listenLoopback(t)
	serveTLS(t, l, func(w *Stream, r *http.Request) {
		echo(w, r)
		w.Write([]byte("h2spec skips some cases if the body is short"))
	})
	passed, err := h2spec.Run(&config.Config{
		Host: "127.0.0.1", Port: l.Addr().(*net.TCPAddr).Port, Path: "/", TLS: true, Insecure: true,
		Strict: true, MaxHeaderLen: 4000, Timeout: 30 * time.Second,
	})
	if err != nil || !passed {
		t.Errorf("h2spec failed: %v", err)
	}
}

// curl uses nghttp2, which validates responses more strictly than net/http's client.
func TestIntegrationCurlSeesWhatNetHTTPSends(t *testing.T) {
	t.Parallel()
	reference, own := listenLoopback(t), listenLoopback(t)
	startReference(t, reference)
	startOwn(t, own)
	var running sync.WaitGroup
	for number := range uint64(24) {
		if s := newScript(number); !s.cancels && !s.aborts {
			running.Go(func() {
				if got, want := curl(t, own.Addr(), number), curl(t, reference.Addr(), number); got != want {
					t.Errorf("script %d:\ngot  %.600s\nwant %.600s", number, got, want)
				}
			})
		}
	}
	running.Wait()
}

// curl performs a script, and returns a digest of the body and the sorted headers and trailers.
func curl(t *testing.T, server net.Addr, number uint64) string {
	s, headers := newScript(number), filepath.Join(t.TempDir(), "headers")
	cmd := exec.CommandContext(t.Context(), "curl", "-sSk", "--http2", "--noproxy", "*", "-D", headers,
		"--connect-to", "::"+server.String(), fmt.Sprint("https://example.com/?", number))
	for name, values := range s.header {
		for _, v := range values {
			cmd.Args = append(cmd.Args, "-H", name+": "+v)
		}
	}
	switch cmd.Stdin = bytes.NewReader(s.upload); s.method {
	case "HEAD":
		cmd.Args = append(cmd.Args, "--head", "-o", os.DevNull)
	case "POST":
		cmd.Args = append(cmd.Args, "--data-binary", "@-")
	case "PUT":
		cmd.Args = append(cmd.Args, "-T", "-", "--request-target", fmt.Sprint("/?", number))
	}
	body, err := cmd.CombinedOutput()
	dump, _ := os.ReadFile(headers)
	if err != nil || !bytes.HasPrefix(dump, []byte("HTTP/2 ")) {
		t.Errorf("script %d: %v: %.300s", number, err, body)
	}
	lines := slices.DeleteFunc(strings.Split(string(dump), "\r\n"), func(line string) bool { return strings.HasPrefix(line, "date:") })
	slices.Sort(lines)
	return fmt.Sprintf("%x %q", sha256.Sum256(body), lines)
}
