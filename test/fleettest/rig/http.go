package rig

import (
	"io"
	"net/http"
)

// Refused is an address that refuses connections.
const Refused = "127.0.0.1:1"

// Serve runs an HTTP/1.1 and h2c server on the local host, and returns its address. Any port can be
// used, because the network is private. Port 0 picks a free one.
func (f *Fleet) Serve(address string, handler http.HandlerFunc) string {
	f.t.Helper()
	l, err := f.Local.Listen(address)
	f.Must(l, err)
	server := &http.Server{Handler: handler, Protocols: new(http.Protocols)}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = server.Serve(l) }()
	f.t.Cleanup(func() { _ = server.Close() })
	return l.Addr().String()
}

// Origin runs a server that responds to every request with page, and returns its address.
func (f *Fleet) Origin(page string) string {
	f.t.Helper()
	return f.Serve(":0", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, page) })
}

// Get returns the body at url, whose status must be 200.
func (f *Fleet) Get(url string) string {
	f.t.Helper()
	resp, err := f.HTTP.Get(url)
	f.Must(resp, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		f.t.Fatalf("GET %s: %s %q, %v", url, resp.Status, body, err)
	}
	return string(body)
}
