//go:build integration && realdrills

package realdrills

import (
	"bytes"
	"compress/gzip"
	"flag"
	"fmt"
	"hash/crc32"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"
)

var traceDir = flag.String("drills.traces", "", "with -drills.unguarded, save each drill's requests in this directory")

// A trace lists the requests of a drill. The tests of edge/safeguard/probe read it, and describe its format.
type trace struct {
	mu    sync.Mutex
	began time.Time
	text  bytes.Buffer
}

func (t *trace) add(fields ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.began.IsZero() {
		t.began = time.Now()
	}
	fmt.Fprint(&t.text, time.Since(t.began).Milliseconds(), " ")
	fmt.Fprintln(&t.text, fields...)
}

// tracingTransport adds the requests of one client to a trace.
type tracingTransport struct {
	*http.Transport
	trace  *trace
	client string
}

func (t tracingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.Transport.RoundTrip(r)
	if err == nil && r.URL.Hostname() == siteHost && *traceDir != "" {
		t.trace.add(t.client, r.Method, r.URL.EscapedPath(), r.ContentLength, response.StatusCode,
			tracedHeaders(r.Header, "Authorization", "Cookie", "Content-Type", "If-Match", "Origin", "Sec-Fetch-Dest", "Sec-Fetch-Mode", "Sec-Fetch-Site"),
			tracedHeaders(response.Header, "Access-Control-Allow-Origin", "Content-Type", "Location"))
	}
	return response, err
}

func tracedHeaders(h http.Header, names ...string) string {
	kept := url.Values{}
	for _, name := range names {
		for _, value := range h[name] {
			switch name {
			case "Authorization", "Cookie":
				value = fmt.Sprintf("session=%x", crc32.ChecksumIEEE([]byte(value)))
			case "Content-Type":
				value, _, _ = strings.Cut(value, ";")
			case "Location":
				value, _, _ = strings.Cut(value, "?")
			}
			kept.Add(name, value)
		}
	}
	return "?" + kept.Encode()
}

var notAWord = regexp.MustCompile(`\W+`)

// recordTrace publishes the change without safeguards, and saves the requests before and after it.
func (d *drill) recordTrace() {
	d.warmUp()
	d.pause(round)
	resume := d.traffic.suspend()
	d.saveChange()
	d.gdn("apply", "--direct", "--accept-disruption", "--wait")
	d.trace.add("change")
	resume()
	d.traffic.editing.Store(true)
	d.pause(patience)

	d.trace.mu.Lock()
	defer d.trace.mu.Unlock()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := d.trace.text.WriteTo(w)
	must(d.t, err)
	must(d.t, w.Close())
	name := notAWord.ReplaceAllString(strings.ToLower(d.origin.App.name+" "+d.name), "-")
	writeFile(d.t, filepath.Join(*traceDir, name+".gz"), packed.String())
}
