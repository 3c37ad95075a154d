package web

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// stalledClient stops reading at the first byte of the body, until resume is closed.
type stalledClient struct {
	*httptest.ResponseRecorder
	stall  func()
	resume <-chan struct{}
}

func (c *stalledClient) Write(p []byte) (int, error) {
	c.stall()
	<-c.resume
	return c.ResponseRecorder.Write(p)
}

// slowReaders is a node with the smallest cache, whose origin serves bodies of 200 KiB.
type slowReaders struct {
	*node
	clock   clock
	body    []byte
	resume  chan struct{}
	reading sync.WaitGroup
}

func startSlowReaders(t *testing.T, chunked bool) *slowReaders {
	s := &slowReaders{body: bytes.Repeat([]byte("0123456789"), 20<<10), resume: make(chan struct{})}
	o := startOrigin(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header()["Date"] = nil
		w.Header().Set("Cache-Control", "max-age=60")
		if r.URL.Path == "/validated" {
			if w.Header().Set("Etag", `"1"`); r.Header.Get("If-None-Match") != "" {
				w.WriteHeader(http.StatusNotModified)
				return
			}
		}
		if !chunked {
			w.Header().Set("Content-Length", strconv.Itoa(len(s.body)))
		}
		w.Write(s.body)
	})
	s.node = startNode(t, func(c *Config) { c.Now, c.Cache = s.clock.now, cache.New(cache.MinMemory) })
	s.publish(site(o.address()))
	t.Cleanup(s.finish)
	return s
}

// stall starts a request and returns once its client has stopped reading.
func (s *slowReaders) stall(t *testing.T, path string) {
	stalled := make(chan struct{})
	w := &stalledClient{httptest.NewRecorder(), sync.OnceFunc(func() { close(stalled) }), s.resume}
	r := httptest.NewRequest(http.MethodGet, "http://www.example.com"+path, nil)
	r.RequestURI, r.URL.Scheme, r.URL.Host = path, "", ""
	s.reading.Go(func() {
		if s.Server.serve(w, r, nil); !bytes.Equal(w.Body.Bytes(), s.body) {
			t.Errorf("a slow client of %s received %d bytes", path, w.Body.Len())
		}
	})
	<-stalled
}

func (s *slowReaders) finish() {
	select {
	case <-s.resume:
	default:
		close(s.resume)
	}
	s.reading.Wait()
}

// bodies returns the number of bodies that the cache counts, once no fill is in progress.
func (s *slowReaders) bodies(t *testing.T) int {
	store := s.config.Cache
	testwait.Until(t, "fills to end", func() bool { return store.Stats().FillBytes == 0 })
	store.Close() // waits for purges
	return int(store.Stats().Bytes) / len(s.body)
}

func TestBodyCountsUntilItsLastReaderEnds(t *testing.T) {
	expire := func(s *slowReaders) { s.clock.Add(int64(time.Hour)) }
	for name, c := range map[string]struct {
		path           string
		remove         func(*slowReaders)
		during, remain int
	}{
		"replaced":    {"/", func(s *slowReaders) { expire(s); s.get("/") }, 2, 1},
		"revalidated": {"/validated", func(s *slowReaders) { expire(s); s.get("/validated") }, 1, 1},
		"invalidated": {"/", func(s *slowReaders) { s.askBody("DELETE", "www.example.com", "/") }, 1, 0},
		"purged":      {"/", func(s *slowReaders) { s.config.Cache.Floor(1) }, 1, 0},
	} {
		for _, reader := range []string{"hit", "fill", "chunked fill"} {
			t.Run(name+" during a "+reader, func(t *testing.T) {
				s := startSlowReaders(t, reader == "chunked fill")
				if reader == "hit" {
					s.serve(t.Context(), c.path)
					s.stall(t, c.path) // two readers of one body count once
				}
				s.stall(t, c.path)
				s.bodies(t)
				c.remove(s)
				testwait.Until(t, "the read body to count", func() bool { return s.bodies(t) == c.during })
				s.finish()
				if got := s.bodies(t); got != c.remain {
					t.Errorf("after the last reader, %d bodies count, want %d", got, c.remain)
				}
			})
		}
	}
}

func TestSlowReadersCannotExceedTheCacheMemory(t *testing.T) {
	for name, next := range map[string]func(s *slowReaders, i int) string{
		"expiry":   func(s *slowReaders, _ int) string { s.clock.Add(int64(time.Hour)); return "/" },
		"eviction": func(_ *slowReaders, i int) string { return "/" + strconv.Itoa(i) },
	} {
		t.Run(name, func(t *testing.T) {
			s := startSlowReaders(t, false)
			store := s.config.Cache
			for i := range 40 {
				s.stall(t, next(s, i))
				s.bodies(t)
			}
			// Every body that was ever stored still has a reader.
			stats := store.Stats()
			if held := int64(stats.Stored) * int64(len(s.body)); held > stats.Bytes || stats.Bytes > stats.Limit || held < stats.Limit*3/4 {
				t.Errorf("readers hold %d bytes, and the cache counts %d of %d", held, stats.Bytes, stats.Limit)
			}
			full := s.serve(t.Context(), "/other")
			if status := full.Header().Get("Cache-Status"); status != "guardyn; fwd=uri-miss; detail=memory" || full.Body.Len() != len(s.body) {
				t.Errorf("with a full cache: %s and %d bytes", status, full.Body.Len())
			}
			s.finish()
			for i := range 16 {
				s.serve(t.Context(), "/later/"+strconv.Itoa(i))
			}
			if got := store.Stats(); got.Objects < 16 || got.Limit != cache.MinMemory {
				t.Errorf("after the readers ended: %+v", got)
			}
		})
	}
}
