package spool

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/internal/sys/disk"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/lint"
)

const mib = 1 << 20

func TestSiteWarningKnowsTheDefaultLimit(t *testing.T) {
	if want := zone.Size(DefaultDisk / 4 * 3); lint.LargestBufferedBody != want {
		t.Errorf("sites are warned above %s, but a body can have %s", lint.LargestBufferedBody, want)
	}
}

func newStore(t *testing.T, disk int64) *Store {
	s := New(t.TempDir(), disk)
	s.freeSpace = func(string) (int64, bool) { return 0, false }
	t.Cleanup(func() {
		if memory, disk := s.Usage(); memory != 0 || disk != 0 {
			t.Errorf("%d bytes of memory and %d of disk were not released", memory, disk)
		}
	})
	return s
}

func randomBytes(n int) []byte {
	p := make([]byte, n)
	rand.NewChaCha8([32]byte{1}).Read(p)
	return p
}

// fill writes to a new body until it fails.
func fill(t *testing.T, s *Store, id zone.ID) (size int, err error) {
	b := s.NewBody(fair.ZoneOwner(id))
	t.Cleanup(b.Close)
	for data := make([]byte, BlockSize); err == nil; {
		var n int
		n, err = b.Write(data)
		size += n
	}
	return size, err
}

func TestBodyUsesMemoryAndThenAnUnnamedFile(t *testing.T) {
	for size, wantDisk := range map[int]int64{0: 0, 1: 0, maxBodyMemory: 0, maxBodyMemory + 1: BlockSize, mib: mib - maxBodyMemory} {
		s, data := newStore(t, 0), randomBytes(size)
		b := s.NewBody(fair.ZoneOwner("a"))
		if _, err := io.CopyBuffer(b, struct{ io.Reader }{bytes.NewReader(data)}, make([]byte, 10_007)); err != nil {
			t.Fatal(err)
		}
		if memory, disk := s.Usage(); memory > maxBodyMemory || disk != wantDisk {
			t.Errorf("%d bytes take %d of memory and %d of disk", size, memory, disk)
		}
		if names, err := os.ReadDir(s.dir); len(names) > 0 || err != nil {
			t.Errorf("the directory holds %v: %v", names, err)
		}
		for range 2 {
			if got, err := io.ReadAll(io.NewSectionReader(b, 0, 2*mib)); !bytes.Equal(got, data) || err != nil {
				t.Errorf("read %d of %d bytes: %v", len(got), size, err)
			}
		}
		b.Close()
		if _, err := b.ReadAt(make([]byte, 1), 0); !errors.Is(err, os.ErrClosed) {
			t.Errorf("a closed body returns %v", err)
		}
	}
}

func TestMemoryIsLimitedAndShared(t *testing.T) {
	s := newStore(t, 0)
	s.memory.Limit = 16 * BlockSize
	write := func(id zone.ID, bodies int) {
		for range bodies {
			b := s.NewBody(fair.ZoneOwner(id))
			t.Cleanup(b.Close)
			if _, err := b.Write([]byte("x")); err != nil {
				t.Fatal(err)
			}
		}
	}
	write("a", 20)
	write("b", 2)
	if a, b := s.memory.Held(fair.ZoneOwner("a")), s.memory.Held(fair.ZoneOwner("b")); a != 12*BlockSize || b != 2*BlockSize || s.disk.Used() != 8*BlockSize {
		t.Errorf("the zones hold %d and %d bytes of memory, and %d of disk", a, b, s.disk.Used())
	}
}

func TestDiskIsLimitedAndShared(t *testing.T) {
	s := newStore(t, 4*mib)
	if size, err := fill(t, s, "a"); size != 3*mib+maxBodyMemory || !errors.Is(err, ErrTooLarge) {
		t.Errorf("the first body took %d bytes: %v", size, err)
	}
	if size, err := fill(t, s, "a"); size != maxBodyMemory || !errors.Is(err, ErrFull) {
		t.Errorf("the zone's second body took %d bytes: %v", size, err)
	}
	if size, err := fill(t, s, "b"); size != 3*mib/4+maxBodyMemory || !errors.Is(err, ErrFull) {
		t.Errorf("another zone's body took %d bytes: %v", size, err)
	}
}

func TestDeclaredLengthReservesNothing(t *testing.T) {
	s := newStore(t, 0)
	for range 3 {
		if err := s.Admits(fair.ZoneOwner("a"), 12<<30); err != nil {
			t.Error(err)
		}
	}
	if err := s.Admits(fair.ZoneOwner("a"), 12<<30+1); !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v", err)
	}
}

func TestFreeSpaceIsLeftOnTheDisk(t *testing.T) {
	s := newStore(t, 0)
	if free, ok := disk.Free(s.dir); !ok || free <= 0 {
		t.Errorf("the real disk has %d bytes free: %t", free, ok)
	}
	s.freeSpace = func(string) (int64, bool) { return minFreeDisk + mib - s.disk.Used(), true }
	if err := s.Admits(fair.ZoneOwner("a"), mib); !errors.Is(err, ErrDiskFull) {
		t.Errorf("got %v", err)
	}
	if size, err := fill(t, s, "a"); size != 3*mib/4+maxBodyMemory || !errors.Is(err, ErrDiskFull) {
		t.Errorf("the body took %d bytes: %v", size, err)
	}
}

func TestFileFailures(t *testing.T) {
	s := newStore(t, mib)
	if err := os.Remove(s.dir); err != nil {
		t.Fatal(err)
	}
	b := s.NewBody(fair.ZoneOwner("a"))
	defer b.Close()
	if _, err := b.Write(make([]byte, maxBodyMemory+10)); err != nil {
		t.Fatalf("the missing directory was not created: %v", err)
	}
	b.queue.file.Truncate(0)
	if _, err := b.ReadAt(make([]byte, 10), maxBodyMemory); !errors.Is(err, ErrUnreadable) || errors.Is(err, io.EOF) {
		t.Errorf("reading a damaged file: %v", err)
	}
	b.queue.file.Close()
	if n, err := b.Write([]byte("x")); n != 0 || err == nil {
		t.Errorf("wrote %d bytes to a broken file: %v", n, err)
	}
}

func TestPrepareRemovesLeftFiles(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{filePrefix + "1", "other"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := Prepare(dir); err != nil {
		t.Fatal(err)
	}
	if names, _ := os.ReadDir(dir); len(names) != 1 || names[0].Name() != "other" {
		t.Errorf("the directory holds %v", names)
	}
}

func TestFullPipeAdvancesWithItsReader(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Store, *Pipe)
		ahead  int64
		full   bool
	}{
		"share":        {func(*Store, *Pipe) {}, mib/2 + maxBodyMemory, true},
		"own limit":    {func(_ *Store, p *Pipe) { p.queue.fileLimit = BlockSize }, BlockSize + maxBodyMemory, false},
		"no directory": {func(s *Store, _ *Pipe) { s.dir = filepath.Join(os.DevNull, "x") }, maxBodyMemory, true},
		"no space":     {func(s *Store, _ *Pipe) { s.memory.Limit, s.disk.Limit = 0, 0 }, 0, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, data, reports := newStore(t, mib), randomBytes(2*mib), 0
				p := s.NewPipe(fair.ZoneOwner("a"), func(error) { reports++ })
				defer p.Close()
				c.change(s, p)
				var written atomic.Int64
				go func() {
					for at := 0; at < len(data); at += BlockSize {
						n, _ := p.Write(data[at : at+BlockSize])
						written.Add(int64(n))
					}
					p.End(io.EOF)
				}()
				var got bytes.Buffer
				for read := range int64(3) {
					synctest.Wait()
					if n := written.Load(); n != c.ahead+read*BlockSize {
						t.Errorf("%d bytes are written after %d blocks were read", n, read)
					}
					io.CopyN(&got, p, BlockSize)
				}
				if _, err := got.ReadFrom(p); err != nil || !bytes.Equal(got.Bytes(), data) {
					t.Errorf("read %d bytes: %v", got.Len(), err)
				}
				if reports > 1 || reports == 1 != c.full {
					t.Errorf("the lack of space was reported %d times", reports)
				}
			})
		})
	}
}

func TestClosingAPipeEndsItsWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newStore(t, mib).NewPipe(fair.ZoneOwner("a"), nil)
		go func() {
			synctest.Wait()
			p.Close()
		}()
		if _, err := p.Write(make([]byte, mib)); err != io.ErrClosedPipe {
			t.Errorf("got %v", err)
		}
	})
}
