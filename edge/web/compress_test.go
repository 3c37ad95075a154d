package web

import (
	"compress/gzip"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/zstd"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/zone"
)

var (
	allCodings   = []string{"gzip", "br", "zstd"}
	htmlPage     = strings.Repeat("<p>text</p>", 100)
	htmlResponse = `200 | Content-Type: text/html; charset=utf-8 | Etag: "v" | Accept-Ranges: bytes | body=` + htmlPage
)

func withCompression(z *zone.Zone) { z.Settings.Compression = true }

func decompress(t *testing.T, coding string, r io.Reader) io.Reader {
	t.Helper()
	var err error
	switch coding {
	case "br":
		r = brotli.NewReader(r)
	case "gzip":
		r, err = gzip.NewReader(r)
	default:
		r, err = zstd.NewReader(r, zstd.WithDecoderConcurrency(1))
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestCompressionHeaders(t *testing.T) {
	const (
		get     = "GET / | Accept-Encoding: br"
		tag     = `W/"v-gdn-br"`
		vary    = " | Vary: Accept-Encoding"
		encoded = " | Content-Encoding: br | -Accept-Ranges | Etag: " + tag + vary
		fresh   = " | Cache-Control: max-age=60"
	)
	plain := ` | -Content-Encoding | Etag: "v" | body=` + htmlPage
	on := []func(*zone.Zone){withCompression}
	cases := []cacheCase{
		{"off", nil, []turn{{ask: get, origin: htmlResponse, want: "uri-miss | -Vary" + plain}}},
		{"cached", on, []turn{
			{ask: get, origin: htmlResponse + fresh, want: "uri-miss" + encoded, sent: "Accept-Encoding: br"},
			{want: "hit" + plain + vary},
			{ask: get + " | Cache-Control: no-transform", want: "hit" + plain},
			{ask: "HEAD / | Accept-Encoding: br", want: "hit | body=" + encoded},
			{ask: get + ` | If-None-Match: "a,b", ` + tag, want: "hit | 304 | -Content-Encoding | Etag: " + tag + vary},
			{ask: get + ` | If-None-Match: "v"`, want: `hit | 304 | Etag: "v"` + vary},
			{ask: get + " | If-Modified-Since: at0", want: "hit | 304 | Etag: " + tag + vary},
			{ask: "GET / | If-None-Match: " + tag, want: "hit | 200" + plain},
			{ask: get + " | Range: bytes=3-6", want: `hit | 206 | body=text | -Content-Encoding | Etag: "v"` + vary},
			{ask: get + " | Range: bytes=3-6 | If-Range: " + tag, want: "hit | 200" + encoded},
			{wait: 60, ask: get, origin: "304", want: "stale | 200" + encoded, sent: `If-None-Match: "v"`},
		}},
		{"uncached", on, []turn{
			{ask: "HEAD / | Accept-Encoding: br", origin: htmlResponse, want: "uri-miss | -Content-Length" + encoded},
			{ask: get + " | If-None-Match: " + tag, origin: `304 | Etag: "v"`, want: "uri-miss | 304 | Etag: " + tag + vary, sent: `If-None-Match: "v"`},
			{ask: `PUT / | If-Match: W/"w", ` + tag, origin: "204", want: "method | 204", sent: `If-Match: W/"w", "v"`},
			{ask: get, origin: htmlResponse + " | Vary: Origin", want: "uri-miss | Vary: Origin, Accept-Encoding"},
			{ask: get, origin: htmlResponse + " | Content-Encoding: gzip", want: "uri-miss | Content-Encoding: gzip | body=" + htmlPage},
			{ask: get, origin: htmlResponse + " | body=short", want: "uri-miss | -Vary | body=short"},
		}},
		{"WebDAV", on, []turn{
			{ask: "PUT / | If: </a> (<urn:lock> [" + tag + `]) (Not [W/"w"])`, origin: "204", want: "method | 204", sent: `If: </a> (<urn:lock> ["v"]) (Not [W/"w"])`},
			{ask: get, origin: `200 | Etag: "v" | Content-Type: text/calendar; charset=utf-8 | body=` + htmlPage, want: `uri-miss | -Content-Encoding | Etag: "v"`},
			{ask: get, origin: `200 | Etag: "v" | Content-Type: text/vCard | body=` + htmlPage, want: `uri-miss | -Content-Encoding | Etag: "v"`},
			{ask: get, origin: "200 | Content-Type: text/calendar | body=" + htmlPage, want: "uri-miss | Content-Encoding: br"},
		}},
		{"unquoted entity tag", on, []turn{
			{ask: get, origin: "200 | Etag: v | Content-Type: text/html | body=" + htmlPage + fresh, want: "uri-miss | -Content-Encoding | Etag: v"},
			{ask: get, want: "hit | -Content-Encoding | Etag: v"},
		}},
		{"weak entity tag", on, []turn{
			{ask: get, origin: `200 | Etag: W/"v" | Content-Type: text/html | body=` + htmlPage, want: `uri-miss | Content-Encoding: br | Etag: W/"v"`},
		}},
		{"rule sets no-transform", append(on, rule(zone.PhaseTransformResponse, "true", zone.ActionSetHeader, zone.Parameters{Name: "Cache-Control", Value: "no-transform"})), []turn{
			{ask: get, origin: htmlResponse + fresh, want: "uri-miss" + plain}, {ask: get, want: "hit" + plain},
		}},
		{"rule sets Accept-Encoding", append(on, sets("true", "Accept-Encoding", "br")), []turn{{origin: htmlResponse, want: "uri-miss" + plain}}},
	}
	for _, headers := range []string{
		"image/png", "text/event-stream", "application/grpc", "application/grpc-web+json",
		"text/css | Cache-Control: public, No-Transform", "text/css | Content-Digest: sha-256=:AA==:",
		"text/css | Repr-Digest: sha-256=:AA==:", "text/css | X-Amz-Checksum-Crc32: AA==", "text/css | X-Accel-Buffering: no",
	} {
		cases = append(cases, cacheCase{headers, on, []turn{
			{ask: get, origin: `200 | Etag: "v" | Content-Type: ` + headers + fresh + " | body=" + htmlPage, want: "uri-miss | -Vary" + plain},
			{ask: get + ` | If-None-Match: "v"`, want: "hit | 304 | -Vary"},
		}})
	}
	runCacheCases(t, cases)
}

func TestCompressedVariantsFollowTheirObject(t *testing.T) {
	n, o, _ := cachingNode(t, withCompression)
	for i, body := range []string{htmlPage, htmlPage + "new"} {
		o.next(htmlResponse + " | Cache-Control: max-age=60 | body=" + body)
		n.get("/")
		for _, coding := range allCodings {
			got := n.get("/", "Accept-Encoding: "+coding)
			text, err := io.ReadAll(decompress(t, coding, strings.NewReader(got.body)))
			if err != nil || string(text) != body || ownCacheStatus(got.header) != "hit" || got.header.Get("Content-Length") == "" {
				t.Errorf("%s: %v, %d bytes, %v", coding, got.header, len(text), err)
			}
		}
		n.config.Cache.Purge([]zone.Purge{{Sequence: uint64(i + 1), Zone: zone.MustName("example.com"), Kind: zone.PurgeAll}})
	}
	noise := make([]byte, 1000)
	rand.NewChaCha8([32]byte{}).Read(noise)
	o.next(htmlResponse + " | Cache-Control: max-age=60 | body=" + string(noise))
	n.get("/")
	if got := n.get("/", "Accept-Encoding: gzip"); got.body != string(noise) || got.header.Get("Content-Encoding") != "" {
		t.Errorf("an incompressible body was changed: %v", got.header)
	}
}

func TestCompressedStreams(t *testing.T) {
	rest := strings.Repeat(htmlPage, 300) // outgrows the cache's object limit
	proceed := make(chan struct{}, 1)
	o := startOrigin(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		w.Header().Set("Cache-Control", r.FormValue("control"))
		io.WriteString(w, "first")
		w.(http.Flusher).Flush()
		select {
		case <-proceed:
		case <-r.Context().Done():
		}
		if r.FormValue("broken") == "true" {
			panic(http.ErrAbortHandler)
		}
		io.WriteString(w, rest)
		w.Header().Set(http.TrailerPrefix+"Content-Digest", "sha-256=:AA==:")
		w.Header().Set(http.TrailerPrefix+"Server-Timing", "db")
	})
	ca := newAuthority(t)
	n := startNode(t, withCache(cache.MinMemory, withTLS)...)
	n.publish(site(o.address(), withCompression, tlsHost("www.example.com", ca.issue(false, "www.example.com"))))
	check := func(client *http.Client, coding, control string, broken bool) {
		url := fmt.Sprintf("https://www.example.com/%s?control=%s&broken=%t", coding, control, broken)
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		r.Header.Set("Accept-Encoding", coding)
		res, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		body, first := decompress(t, coding, res.Body), make([]byte, 5)
		if _, err := io.ReadFull(body, first); err != nil || string(first) != "first" {
			t.Fatalf("%s %s: got %q, %v", res.Proto, url, first, err)
		}
		proceed <- struct{}{}
		got, err := io.ReadAll(body)
		io.Copy(io.Discard, res.Body)
		if (err != nil) != broken || !broken && (string(got) != rest || fmt.Sprint(res.Trailer) != "map[Server-Timing:[db]]") {
			t.Errorf("%s %s: got %d bytes, trailers %v, %v", res.Proto, url, len(got), res.Trailer, err)
		}
	}
	for _, client := range []*http.Client{n.client(ca, false), n.client(ca, true)} {
		for _, coding := range allCodings {
			for _, control := range []string{"no-store", "max-age=60"} {
				check(client, coding, control, true)
				check(client, coding, control, false)
			}
		}
	}
}

func TestAbortedResponsesReleaseEncoders(t *testing.T) {
	n, o, _ := cachingNode(t, withCompression)
	o.next(htmlResponse + " | Transfer-Encoding: chunked | broken")
	for i := range 70 {
		if got := n.askBody("GET", "www.example.com", "/", "Accept-Encoding: gzip"); got.header.Get("Content-Encoding") != "gzip" {
			t.Fatalf("response %d: %v", i, got.header)
		}
	}
}

func TestCompressedCopyIsNotResumedByDate(t *testing.T) {
	const (
		get    = "GET / | Accept-Encoding: br"
		resume = " | Range: bytes=3-6 | If-Range: at-100"
	)
	dated := maxAge + " | Last-Modified: at-100 | body=" + htmlPage
	on := []func(*zone.Zone){withCompression}
	runCacheCases(t, []cacheCase{
		{"text", on, []turn{
			{ask: get, origin: dated + " | Content-Type: text/html", want: "uri-miss | Accept-Ranges: none"},
			{ask: get + resume, want: "hit | 200 | Content-Encoding: br"},
			{ask: "GET /" + resume, want: "hit | 206 | body=text"},
		}},
		{"image", on, []turn{
			{ask: get, origin: dated + " | Content-Type: image/png", want: "uri-miss"},
			{ask: get + resume, want: "hit | 206 | body=text"},
		}},
	})
}

func TestS3ClientsGetUncompressedObjects(t *testing.T) {
	const head, unchanged = "HEAD / | Accept-Encoding: gzip | Authorization: ", `uri-miss | Etag: "v" | Content-Length: 1100`
	runCacheCases(t, []cacheCase{{"by scheme", []func(*zone.Zone){withCompression}, []turn{
		{ask: head + "AWS4-HMAC-SHA256 Signature=0", origin: htmlResponse, want: unchanged},
		{ask: head + "AWS id:0", origin: htmlResponse, want: unchanged},
		{ask: head + "Bearer 0", origin: htmlResponse, want: "uri-miss | Content-Encoding: gzip"},
	}}})
}
