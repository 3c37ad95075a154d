package node_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

var chunkedArtefacts sync.Map // by version

// chunkedArtefact returns an artefact that is just large enough to be stored in chunks.
func chunkedArtefact(version uint64) *seal.Artefact {
	a, ok := chunkedArtefacts.Load(version)
	if !ok {
		a = testSigner(1).manyZones(80, 10, version, version)
		chunkedArtefacts.Store(version, a)
	}
	return a.(*seal.Artefact)
}

func offerChunked(versions ...uint64) *source {
	src := &source{interval: time.Microsecond}
	for _, v := range versions {
		src.answers = append(src.answers, offers(testSigner(1), chunkedArtefact(v)))
	}
	return src
}

func copyOf(t *testing.T, dir string) string {
	t.Helper()
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return to
}

// killedAfter returns the directory that a node leaves if it is killed after installing the versions.
func killedAfter(t *testing.T, versions ...uint64) (left string) {
	t.Helper()
	dir, src := t.TempDir(), offerChunked(versions...)
	src.answers = append(src.answers, func(p nodeproto.Poll) (nodeproto.Answer, error) {
		left = copyOf(t, dir)
		return fails(p)
	})
	run(t, dir, testSigner(1).trust(), &host{}, src)
	return left
}

// served returns the versions that a node serves from dir when it is offered the given ones.
func served(t *testing.T, dir string, offered ...uint64) []uint64 {
	t.Helper()
	h := &host{}
	run(t, dir, testSigner(1).trust(), h, offerChunked(offered...))
	return h.versions()
}

// countWrites adds the size of each file that is written in dir to total.
func countWrites(t *testing.T, dir string, total *atomic.Int64) func(string, durable.Step) error {
	return func(name string, step durable.Step) error {
		if step != durable.StepSyncDir {
			return nil
		}
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil {
			info, err = os.Stat(filepath.Join(dir, "chunks", name))
		}
		if err != nil {
			t.Error(err)
			return err
		}
		total.Add(info.Size())
		return nil
	}
}

func TestCoordinatedChangeWritesLittle(t *testing.T) {
	s, made := testSigner(1), sealery{}
	for v := uint64(1); v <= 4; v++ {
		a := s.manyZones(600, 10, v, v)
		a.PayloadBLAKE3 = seal.Activation{}.Of(a.Sealed).PayloadBLAKE3
		made[fmt.Sprintf("%s %d", s.key.ID(), v)] = a.Sealed
	}
	killed := t.TempDir()
	inCluster(t, 1, made, func(c *cluster, nodes []*member) {
		m := nodes[0]
		var written atomic.Int64
		m.after = countWrites(t, m.dir, &written)
		m.restart()
		c.serves(1, m)
		for i, window := range []time.Duration{0, testWindow} {
			written.Store(0)
			version := uint64(i + 2)
			c.propose(version, window)
			c.serves(version, m)
			if size := len(made.seal(s, version).Payload); written.Load() > int64(size/2) {
				t.Errorf("version %d of %d bytes wrote %d", version, size, written.Load())
			}
		}

		m.prober.set(false, "not yet")
		c.onTrial(c.propose(4, testWindow), m)
		synctest.Wait()
		if err := os.CopyFS(killed, os.DirFS(m.dir)); err != nil {
			t.Error(err)
		}
		m.stop()
		m.start()
		c.ends(barrier.Reverted, "")
		c.serves(3, m)
	})
	if got := served(t, killed); !slices.Equal(got, []uint64{3}) {
		t.Errorf("killed during a trial, it served %v", got)
	}
}

func TestDeltaDoesNotReadTheStoredPayload(t *testing.T) {
	s, dir, h := testSigner(1), t.TempDir(), &host{}
	src := offerChunked(1)
	src.answers = append(src.answers, func(p nodeproto.Poll) (nodeproto.Answer, error) {
		if err := os.RemoveAll(filepath.Join(dir, "chunks")); err != nil {
			t.Error(err)
		}
		return codes(s, chunkedArtefact(2), chunkedArtefact(1).Payload, nil)(p)
	})
	if got := run(t, dir, s.trust(), h, src).Status(); got.Version != 2 || got.Codings != 1 || got.CodingFailures != 0 {
		t.Errorf("status %+v", got)
	}
	if got := served(t, dir); !slices.Equal(got, []uint64{2}) {
		t.Errorf("after a restart it served %v", got)
	}
}

// leftWhole returns the directory that release 0.9.0 leaves when it stops: the state has format 1, and
// the slot file holds the payload of version 1.
func leftWhole(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	served(t, dir, 1)
	rewrite := func(name string, edit func(firstLine []byte) []byte) {
		raw, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		firstLine, _, _ := bytes.Cut(raw, []byte("\n"))
		if err := os.WriteFile(filepath.Join(dir, name), edit(firstLine), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	rewrite("state.json", func(text []byte) []byte {
		return withSum(strings.Replace(string(text), `"format":4`, `"format":1`, 1))
	})
	rewrite("slot-1-1", func(head []byte) []byte {
		head = bytes.Replace(head, []byte(`,"chunked":true`), nil, 1)
		return slices.Concat(head, []byte("\n"), chunkedArtefact(1).Payload)
	})
	if err := os.RemoveAll(filepath.Join(dir, "chunks")); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestStopKeepsTheChunks(t *testing.T) {
	dir := t.TempDir()
	served(t, dir, 1)
	slot, err := os.Stat(filepath.Join(dir, "slot-1-1"))
	if err != nil {
		t.Fatal(err)
	}
	if payload := len(chunkedArtefact(1).Payload); slot.Size() >= int64(payload) {
		t.Errorf("the slot file has %d bytes for a payload of %d", slot.Size(), payload)
	}
}

// The node starts with a whole file. It is killed while it writes its first chunks, and while it adds
// to them.
func TestKilledAtEveryEventWithChunks(t *testing.T) {
	start := leftWhole(t)
	stride := 1
	if testing.Short() {
		stride = 7 // still reaches each of a write's four steps
	}
	var booted []uint64
	for event := 1; ; event += stride {
		dir := copyOf(t, start)
		if !crash(t, dir, event, false, "NODE_TEST_CHUNKED=1") {
			break
		}
		got := served(t, dir, 3)
		if len(got) == 0 || got[len(got)-1] != 3 {
			t.Fatalf("event %d: served %v", event, got)
		}
		booted = append(booted, got[0])
	}
	if !slices.IsSorted(booted) || !slices.Equal(slices.Compact(slices.Clone(booted)), []uint64{1, 2, 3}) {
		t.Errorf("booted %v, want each version in turn", booted)
	}
}

func TestDiskFillsAtEveryStepWithChunks(t *testing.T) {
	s, start := testSigner(1), killedAfter(t, 1)
	for at := int64(1); ; at++ {
		dir := copyOf(t, start)
		d, err := durable.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		var steps atomic.Int64
		d.AfterStep(func(string, durable.Step) error {
			if steps.Add(1) >= at {
				return syscall.ENOSPC
			}
			return nil
		})
		h := &host{}
		status := runIn(t, d, s.trust(), h, offerChunked(2)).Status()
		_ = d.Close()
		if steps.Load() < at {
			if at < 40 {
				t.Errorf("only %d steps, so no chunk was written", at)
			}
			return
		}
		if h.served[0] != 1 || h.serving() != 2 {
			t.Errorf("step %d: served %v with error %+v", at, h.served, status.LastError)
		}
		// A restart loses the version only if the node has reported that it could not store it.
		least := h.serving()
		if status.LastError != nil && status.LastError.Code == "disk_failed" {
			least = 1
		}
		if got := served(t, dir, 2, 3); len(got) < 2 || got[0] < least || got[0] > 2 || got[len(got)-1] != 3 {
			t.Errorf("step %d: served %v, and %v once the disk had space", at, h.served, got)
		}
	}
}

func TestAnyOneFileMayBeDamaged(t *testing.T) {
	start := killedAfter(t, 1, 2)
	damages := map[string]func(path string, raw []byte) error{
		"flipped": func(path string, raw []byte) error {
			raw[len(raw)-2] ^= 1
			return os.WriteFile(path, raw, 0o600)
		},
		"truncated": func(path string, raw []byte) error { return os.WriteFile(path, raw[:len(raw)-3], 0o600) },
		"missing":   func(path string, _ []byte) error { return os.Remove(path) },
	}
	err := fs.WalkDir(os.DirFS(start), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || name == "lock" {
			return err
		}
		for how, damage := range damages {
			if name == "state.json" && how == "missing" {
				continue // that is a new node
			}
			dir := copyOf(t, start)
			raw, err := os.ReadFile(filepath.Join(dir, name))
			if err == nil {
				err = damage(filepath.Join(dir, name), raw)
			}
			if err != nil {
				return err
			}
			want := []uint64{2, 3}
			if name == "slot-1-2" {
				want[0] = 1
			}
			if got := served(t, dir, 1, 3); !slices.Equal(got, want) {
				t.Errorf("%s is %s: served %v, want %v", name, how, got, want)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestNodeWithoutItsChunksKeepsItsMark(t *testing.T) {
	dir := killedAfter(t, 1, 2)
	if err := os.RemoveAll(filepath.Join(dir, "chunks")); err != nil {
		t.Fatal(err)
	}
	h, src := &host{}, offerChunked(1, 2)
	run(t, dir, testSigner(1).trust(), h, src)
	if !slices.Equal(h.served, []uint64{2}) || !strings.Contains(src.acks[0].Error.Message, "damaged or missing") {
		t.Errorf("served %v and reported %+v", h.served, src.acks[0].Error)
	}
}
