package compat

import (
	"net"
	"net/http"
	"strings"
	"testing"
)

// A signed snapshot holds absolute directories, but each test unpacks its fixture somewhere else.
// This path leads to www in the working directory of whichever process opens it.
const (
	fixtureFiles = "/proc/self/cwd/www"
	allowFiles   = "GUARDYN_ALLOWED_FILES=" + fixtureFiles
)

func (n node) expectPage(t testing.TB, host, want string) {
	t.Helper()
	got, err := request("GET", "http://"+n.http, "", http.Header{"Host": {host}})
	if err != nil || got != want {
		t.Errorf("GET %s = %q, %v; want %q", host, got, err, want)
	}
}

// expectFileSites visits the sites of generateFileSites.
func (n node) expectFileSites(t testing.TB) {
	t.Helper()
	n.expectPage(t, "open.example.com", "open")
	n.expectPage(t, "granted.example.com", "granted")
	page, err := request("GET", "http://"+n.http, "", http.Header{"Host": {"taken.example.com"}})
	if err == nil || strings.HasPrefix(page, "taken") {
		t.Errorf("a directory that is granted to another workspace is served: %q", page)
	}
}

func (n node) visitFrom(t testing.TB, client net.IP, path string) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: client}}
	transport := http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}
	req, err := http.NewRequest("GET", "http://"+n.http+path, nil)
	check(t, err)
	req.Host = "www.example.com"
	resp, err := transport.RoundTrip(req)
	check(t, err)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("GET %s: %s", path, resp.Status)
	}
}
