package chunks

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

// disk is a directory that counts the bytes written to its chunks.
type disk struct {
	t       *testing.T
	dir     *durable.Dir
	written atomic.Int64
	random  *rand.ChaCha8
}

func newDisk(t *testing.T) *disk {
	d := &disk{t: t, random: rand.NewChaCha8([32]byte{})}
	var err error
	d.dir, err = durable.Open(t.TempDir())
	d.check(err)
	t.Cleanup(func() { _ = d.dir.Close() })
	d.dir.AfterStep(func(name string, step durable.Step) error {
		if info, err := os.Stat(d.path(name)); err == nil && step == durable.StepSyncDir {
			d.written.Add(info.Size())
		}
		return nil
	})
	return d
}

func (d *disk) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *disk) path(name string) string { return filepath.Join(d.dir.Path(), dirName, name) }
func (d *disk) open() *Store            { return New(d.dir, slog.New(slog.DiscardHandler)) }

func (d *disk) bytes(n int) []byte {
	b := make([]byte, n)
	_, _ = d.random.Read(b)
	return b
}

// put stores payload and returns the bytes that it wrote.
func (d *disk) put(s *Store, payload []byte) (List, int) {
	d.t.Helper()
	d.written.Store(0)
	list, err := s.Put(payload)
	d.check(err)
	return list, int(d.written.Load())
}

func (d *disk) want(list List, payload []byte) {
	d.t.Helper()
	if got, err := d.open().Get(list, len(payload)); err != nil || !bytes.Equal(got, payload) {
		d.t.Fatalf("read %d of %d bytes: %v", len(got), len(payload), err)
	}
}

// Each edit replaces the metadata and one compressed run, as a changed record does.
func TestLongSeriesOfEditsWritesLittle(t *testing.T) {
	size, edits := 1<<20, 100
	if os.Getenv("GUARDYN_TEST_SOAK") != "" {
		size, edits = 10_500_000, 2000
	}
	d := newDisk(t)
	s, payload, choose := d.open(), d.bytes(size), rand.New(d.random)
	previous, _ := d.put(s, payload)
	var costs []int
	for range edits {
		at, before := choose.IntN(len(payload)-4000), payload
		payload = slices.Concat(d.bytes(300), payload[300:max(at, 300)], d.bytes(3400+choose.IntN(200)), payload[max(at, 300)+3500:])
		list, written := d.put(s, payload)
		d.check(s.Retain(map[string]List{"previous": previous, "current": list}))
		if costs = append(costs, written+len(list)); len(costs) == edits {
			d.want(previous, before)
			d.want(list, payload)
			if fresh, _ := d.put(d.open(), payload); !bytes.Equal(fresh, list) {
				t.Error("a new process divides the payload differently")
			}
		}
		previous = list
	}
	slices.Sort(costs)
	t.Logf("bytes per edit: median %d, 99th percentile %d, maximum %d", costs[edits/2], costs[edits*99/100], costs[edits-1])
	if costs[edits/2] > 80_000 || costs[edits*95/100] > 200_000 {
		t.Errorf("bytes per edit: %v", costs)
	}
	if all, extra := s.BytesBeyond(nil), s.BytesBeyond([]string{"current"}); extra == 0 || all-extra != int64(2*len(payload)) {
		t.Errorf("a payload of %d bytes takes %d, of which %d are for its previous version", len(payload), all, extra)
	}
	d.check(s.Retain(map[string]List{"current": previous}))
	if files, err := os.ReadDir(d.path("")); err != nil || len(files) != 2*len(previous)/idSize {
		t.Errorf("%d files remain for %d chunks: %v", len(files), len(previous)/idSize, err)
	}
}

func TestDamagedCopiesAreReplaced(t *testing.T) {
	d := newDisk(t)
	s, payload := d.open(), d.bytes(100_000)
	list, _ := d.put(s, payload)
	if _, written := d.put(d.open(), payload); written != 0 {
		t.Errorf("the next process wrote %d bytes of intact chunks", written)
	}
	copies := id(list[idSize:]).files()
	for name, repair := range map[string]func(){
		"by the next process": func() { d.put(d.open(), payload) },
		"in turn": func() {
			for range len(list) / idSize {
				d.put(s, payload)
			}
		},
	} {
		for _, file := range copies {
			d.check(os.WriteFile(d.path(file), []byte("damaged"), 0o600))
		}
		if _, err := d.open().Get(list, len(payload)); err == nil {
			t.Errorf("%s: read a payload with a lost chunk", name)
		}
		repair()
		d.check(os.Remove(d.path(copies[0])))
		d.want(list, payload)
	}
	d.put(s, payload)
	d.check(os.Remove(d.path(copies[1])))
	d.want(list, payload)
}

func TestRepeatedChunksAndLimits(t *testing.T) {
	d := newDisk(t)
	payload := make([]byte, 10*maxSize)
	list, written := d.put(d.open(), payload)
	if d.want(list, payload); written > 4*maxSize {
		t.Errorf("wrote %d bytes for one repeated chunk", written)
	}
	if _, err := d.open().Get(list, len(payload)-1); err == nil {
		t.Error("read more than the limit")
	}
	if _, err := d.open().Get(list[1:], len(payload)); err == nil {
		t.Error("read a truncated list")
	}
}
