package web

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http/compress"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

const browserCodings = "Accept-Encoding: gzip, deflate, br, zstd"

var codingsByName = map[string]compress.Coding{"gzip": compress.Gzip, "br": compress.Brotli, "zstd": compress.Zstd}

func startCompressingNode(t *testing.T, dir string, configure ...func(*Config)) *node {
	n := startNode(t, append(configure, allowFiles(dir))...)
	n.publish(site("192.0.2.1:80", servesFiles(dir, ""), func(z *zone.Zone) { z.Settings.Compression = true }))
	return n
}

// replaceFile deploys a file as rsync does.
func replaceFile(t *testing.T, name, content string, modified time.Time) {
	noError(t, os.WriteFile(name+".new", []byte(content), 0o644))
	noError(t, os.Chtimes(name+".new", modified, modified))
	noError(t, os.Rename(name+".new", name))
}

func precompress(t *testing.T, content string, c compress.Coding) string {
	var out bytes.Buffer
	if !compress.NewPool().Encode(fair.Owner{}, &out, []byte(content), c) {
		t.Fatal("no encoder is free")
	}
	return out.String()
}

// wantCoded checks that a response has content in a coding, and declares its length.
func wantCoded(t *testing.T, got reply, coding, content string) {
	t.Helper()
	sent, length := got.header.Get("Content-Encoding"), got.header.Get("Content-Length")
	if sent != coding || length != fmt.Sprint(len(got.body)) {
		t.Errorf("got status %d, the coding %q and the length %q, want %s with a length", got.status, sent, length, coding)
		return
	}
	decoder, _ := compress.NewPool().NewDecoder(fair.Owner{}, strings.NewReader(got.body), codingsByName[coding])
	defer decoder.Close()
	if decoded, err := io.ReadAll(decoder); err != nil || string(decoded) != content {
		t.Errorf("got %.20q and %v, want %.20q", decoded, err, content)
	}
}

func TestEachVersionOfAFileIsCompressedOnce(t *testing.T) {
	dir, modified := t.TempDir(), time.Unix(1e9, 0)
	n := startCompressingNode(t, dir, withSmallCache)
	for version, content := range []string{"1" + largeText, "2" + largeText, largeText[:1000]} {
		replaceFile(t, dir+"/a.js", content, modified)
		var requests sync.WaitGroup
		for range 100 {
			requests.Go(func() { wantCoded(t, n.get("/a.js", browserCodings), "zstd", content) })
		}
		requests.Wait()
		// Each compression ends in one of these.
		if stats := n.config.Cache.Stats(); stats.Stored != uint64(version+1) || stats.NotStored != 0 {
			t.Fatalf("%d versions were compressed %d times", version+1, stats.Stored+stats.NotStored)
		}
	}
	wantCoded(t, n.get("/a.js", browserCodings, `If-None-Match: "old"`), "zstd", largeText[:1000])
	wantCoded(t, n.get("/a.js", "Accept-Encoding: gzip"), "gzip", largeText[:1000])
}

func TestAFileThatTheCacheCannotHoldIsStreamed(t *testing.T) {
	dir := t.TempDir()
	var content strings.Builder
	for i := range uint64(50_000) {
		fmt.Fprintf(&content, "%x", i*i*i*0x9e3779b97f4a7c15)
	}
	replaceFile(t, dir+"/a.txt", content.String(), time.Now())
	n := startCompressingNode(t, dir, withSmallCache)
	for range 2 {
		got := n.get("/a.txt", browserCodings)
		got.header.Set("Content-Length", fmt.Sprint(len(got.body)))
		wantCoded(t, got, "zstd", content.String())
	}
	if stats := n.config.Cache.Stats(); stats.NotStored != 1 || stats.FillBytes+stats.HeldBytes != 0 {
		t.Errorf("got %+v, want one attempt that holds no memory", stats)
	}
}

func TestOnlyCurrentPrecompressedCopiesAreSent(t *testing.T) {
	dir, modified := t.TempDir(), time.Unix(1e9, 0)
	old, next := largeText+"1", largeText+"2"
	replaceFile(t, dir+"/a.js", old, modified)
	replaceFile(t, dir+"/a.js.br", precompress(t, old, compress.Brotli), modified.Add(-time.Hour))
	replaceFile(t, dir+"/a.js.gz", precompress(t, old, compress.Gzip), modified)
	n := startCompressingNode(t, dir, withSmallCache)
	got := n.get("/a.js", browserCodings)
	wantCoded(t, got, "br", old)
	wantCoded(t, n.get("/a.js", "Accept-Encoding: gzip, zstd, br;q=0"), "gzip", old)
	wantSummaries(t, n, map[string]string{"GET /a.js": "304"}, browserCodings, "If-None-Match: "+got.header.Get("Etag"))
	wantSummaries(t, n, map[string]string{"GET /a.js": "206 123"}, browserCodings, "Range: bytes=1-3")
	wantCoded(t, n.get("/a.js", browserCodings, "Range: bytes=1-", "If-Range: "+got.header.Get("Last-Modified")), "br", old)
	if stored := n.config.Cache.Stats().Stored; stored != 0 || got.header.Get("Vary") != "Accept-Encoding" {
		t.Errorf("the node compressed %d files, and sent %v", stored, got.header)
	}

	replaceFile(t, dir+"/a.js", next, modified)
	whole := precompress(t, next, compress.Gzip)
	for _, damaged := range []string{precompress(t, old, compress.Gzip), whole[:len(whole)-4], precompress(t, next+"x", compress.Gzip), ""} {
		replaceFile(t, dir+"/a.js.gz", damaged, modified.Add(time.Hour))
		wantCoded(t, n.get("/a.js", browserCodings), "zstd", next)
	}
	replaceFile(t, dir+"/a.js.gz", whole, modified)
	wantCoded(t, n.get("/a.js", browserCodings), "gzip", next)
}

func TestValidatorsFollowTheContent(t *testing.T) {
	dir := t.TempDir()
	n := startCompressingNode(t, dir)
	deploy := func(content string, modified time.Time) http.Header {
		replaceFile(t, dir+"/a.bin", content, modified)
		return n.get("/a.bin").header
	}
	fixed, now := time.Date(1980, 1, 1, 0, 0, 0, 0, time.UTC), time.Now()
	for _, padding := range []string{"", largeText} {
		one, other := deploy(padding+"1", fixed), deploy(padding+"2", fixed)
		if one.Get("Etag") == other.Get("Etag") || one.Get("Last-Modified") != "" {
			t.Errorf("two versions with a fixed date have the headers %v and %v", one, other)
		}
		if copied := deploy(padding+"1", now); copied.Get("Etag") != one.Get("Etag") {
			t.Errorf("copies of one version have the tags %s and %s", one.Get("Etag"), copied.Get("Etag"))
		}
	}
	since := "If-Modified-Since: " + deploy("new", now).Get("Last-Modified")
	wantSummaries(t, n, map[string]string{"GET /a.bin": "304"}, since)
	deploy("old", now.Add(-time.Hour))
	wantSummaries(t, n, map[string]string{"GET /a.bin": "200 old"}, since)
}

func TestErrorPagesComeFromTheDirectory(t *testing.T) {
	dir := t.TempDir()
	replaceFile(t, dir+"/404.html", largeText, time.Now())
	n := startNode(t, allowFiles(dir))
	n.publish(site("192.0.2.1:80", servesFiles(dir, ""), options(func(b *zone.LoadBalancer) {
		b.ErrorPages = map[string]string{"404": "/404.html", "405": "/none.html"}
	}), func(z *zone.Zone) { z.Settings.ErrorPages = map[string]string{"405": "the zone's page"} }))
	if got := n.get("/none"); got.status != http.StatusNotFound || got.body != largeText || got.header.Get("Cache-Control") != noStore {
		t.Errorf("got %d, %v and %.20q", got.status, got.header, got.body)
	}
	if got := n.ask("POST", "www.example.com", "/404.html"); got.body != "the zone's page" {
		t.Errorf("without the site's page: got %+v", got)
	}
}

func TestPagesAreRevalidatedByDefault(t *testing.T) {
	dir := t.TempDir()
	writeTree(t, dir, "/index.html", "/a.js", "/kept/a.html", "/bare/a.html")
	n := startNode(t, allowFiles(dir))
	n.publish(site("192.0.2.1:80", servesFiles(dir, "/index.html"), options(func(b *zone.LoadBalancer) {
		b.Paths = pathOptions{
			"/kept": {Headers: &zone.Headers{Response: map[string]string{"Cache-Control": "max-age=60"}}},
			"/bare": {Headers: &zone.Headers{Response: map[string]string{"Cache-Control": ""}}},
		}
	})))
	for path, want := range map[string]string{"/": "no-cache", "/orders/7": "no-cache", "/a.js": "", "/kept/a.html": "max-age=60", "/bare/a.html": ""} {
		first := n.get(path)
		again := n.get(path, "If-None-Match: "+first.header.Get("Etag"))
		if first.header.Get("Cache-Control") != want || again.header.Get("Cache-Control") != want || again.status != http.StatusNotModified {
			t.Errorf("%s: got %v and then %v, want Cache-Control %q", path, first, again, want)
		}
	}
}
