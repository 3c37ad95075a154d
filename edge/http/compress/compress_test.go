package compress

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net/http/httptest"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

func TestNegotiate(t *testing.T) {
	for want, headers := range map[Coding][]string{
		Identity: {
			"", "deflate", "gzip;q=0", "gzip;q=0.000", "*;q=0", "identity;q=0", "gzip;q=0.5, identity",
			"gzip;q=2", "gzip;q=NaN", "gzip;q", "gzip;q=0, gzip", "gzipped",
		},
		Gzip:   {"GZIP", "x-gzip", "*", "gzip, identity", "zstd;q=0.1, gzip ; Q=0.11", ",,gzip;q=0.001", "br;q=0.5, *"},
		Brotli: {"gzip, deflate, br", "gzip\nbr", "gzip;q=0, *", "br, *", "br, *;q=0"},
		Zstd:   {"gzip, deflate, br, zstd", "zstd;q=1.0, br"},
	} {
		for _, header := range headers {
			if got := negotiate(strings.Split(header, "\n")).best; got != want {
				t.Errorf("%q: got %s, want %s", header, got, want)
			}
		}
	}
}

var owner = fair.ZoneOwner("a")

func TestEncodersAreBounded(t *testing.T) {
	p := NewPool()
	var last *Stream
	for range fair.Share(maxStreams) {
		last = p.NewStream(owner, httptest.NewRecorder(), Brotli, -1)
	}
	if p.NewStream(owner, httptest.NewRecorder(), Gzip, -1) != nil {
		t.Error("got a stream above the limit")
	}
	if !p.Encode(owner, io.Discard, nil, Gzip) {
		t.Error("streams prevented the compression of a cached body")
	}
	if last.Release(); p.NewStream(owner, httptest.NewRecorder(), Gzip, -1) == nil {
		t.Error("a released slot was not reused")
	}
	for range fair.Share(maxBodies) {
		p.acquire(owner, Brotli, p.bodies, io.Discard)
	}
	if p.Encode(owner, io.Discard, nil, Gzip) {
		t.Error("compressed a body above the limit")
	}
	if !p.Encode(fair.ZoneOwner("b"), io.Discard, nil, Gzip) {
		t.Error("one owner took every encoder")
	}
}

func sample(size int) []byte {
	var b bytes.Buffer
	for random := rand.New(rand.NewPCG(1, 2)); b.Len() < size; {
		b.WriteString(`{"id":` + strconv.Itoa(random.IntN(1e6)) + `,"state":"open"},`)
	}
	return b.Bytes()
}

func TestEncoderMemory(t *testing.T) {
	heap := func() int64 {
		runtime.GC()
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	body := sample(4 << 20)
	for c := Gzip; c < codingCount; c++ {
		p, before := NewPool(), heap()
		e := p.acquire(owner, c, p.streams, io.Discard)
		e.Write(body)
		size := heap() - before
		if t.Logf("%s: %d KiB", c, size>>10); size > 3<<20 {
			t.Errorf("a %s encoder holds more than 3 MiB", c)
		}
		e.release()
	}
	runtime.KeepAlive(body)
}

func BenchmarkEncode(b *testing.B) {
	p := NewPool()
	for c := Gzip; c < codingCount; c++ {
		for _, size := range []int{2 << 10, 128 << 10} {
			b.Run(c.String()+"/"+strconv.Itoa(size), func(b *testing.B) {
				body := sample(size)
				b.SetBytes(int64(len(body)))
				for b.Loop() {
					p.Encode(owner, io.Discard, body, c)
				}
			})
		}
	}
}
