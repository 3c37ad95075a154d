package managed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/seal"
)

const (
	platform = "0190c1d2-0000-7000-8000-000000000001"
	zoneID   = "0190c1d2-0000-7000-8000-000000000002"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// rig connects a feed to a follower. It is the feed's store and the follower's sink.
type rig struct {
	*Follower
	t        *testing.T
	key      seal.SigningKey
	feed     *Feed
	stored   Page
	sequence uint64
	dir      *durable.Dir
	fetch    func(context.Context, Poll) ([]byte, error) // replaces the feed if set
	rejected string                                      // a value that Put rejects
	values   sync.Map
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, stored: Page{Platform: platform, Epoch: 2}, dir: must(durable.Open(t.TempDir())), rejected: "unusable"}
	t.Cleanup(func() { _ = r.dir.Close() })
	r.signWith(must(seal.GenerateSigningKey()))
	r.restart()
	return r
}

func (r *rig) signWith(key seal.SigningKey) { r.key, r.feed = key, NewFeed(r, key, time.Now) }

func (r *rig) restart(alsoTrusted ...seal.PublicKey) {
	r.values.Clear()
	r.Follower = NewFollower(FollowerConfig{
		Sink: r, Keys: must(seal.Trust(append(alsoTrusted, r.key.Public())...)), Dir: r.dir,
		Interval: time.Second, Logger: slog.New(slog.DiscardHandler),
		Fetch: func(ctx context.Context, q Poll) ([]byte, error) {
			if r.fetch != nil {
				return r.fetch(ctx, q)
			}
			return r.feed.Poll(ctx, q)
		},
	})
	r.Boot()
}

func (r *rig) RecordsAfter(_ context.Context, after uint64, limit int) (Page, error) {
	p := r.stored
	p.Records = slices.DeleteFunc(slices.Clone(p.Records), func(r seal.ManagedRecord) bool { return r.Sequence <= after })
	p.Records = p.Records[:min(limit, len(p.Records))]
	return p, nil
}

func (r *rig) Activation() seal.Activation { return seal.Activation{Platform: platform, Epoch: 2} }
func (r *rig) Installed(Key, string)       {}
func (r *rig) ServesChallenge(Key) bool    { return false }

func (r *rig) Put(k Key, value map[string]string) error {
	if value[FieldChain] == r.rejected {
		return errors.New("cannot decrypt")
	}
	r.values.Store(k.Name, value[FieldChain])
	return nil
}

func (r *rig) write(name, value string) {
	r.sequence++
	r.stored.Records = append(slices.DeleteFunc(r.stored.Records, func(r seal.ManagedRecord) bool { return r.Name == name }), seal.ManagedRecord{
		Platform: platform, Epoch: r.stored.Epoch, Sequence: r.sequence, Kind: KindCertificate, Zone: zoneID, Name: name,
		Expires: time.Now().Add(time.Hour), Value: map[string]string{FieldChain: value},
	})
	r.feed.Observe(r.stored.Epoch, r.sequence)
}

func (r *rig) receive(want uint64) {
	r.t.Helper()
	before := r.Status().Received
	for must(r.Sync(r.t.Context())) {
	}
	if got := r.Status().Received - before; got != want {
		r.t.Errorf("received %d records, want %d", got, want)
	}
}

func (r *rig) want(name, want string) {
	r.t.Helper()
	if got, _ := r.values.LoadOrStore(name, ""); got != want {
		r.t.Errorf("%s has %q, want %q", name, got, want)
	}
}

func (r *rig) journalPath() string { return filepath.Join(r.dir.Path(), journalFile) }

func TestForgedAndReplayedResponsesAreRejected(t *testing.T) {
	for name, tamper := range map[string]func(r *rig, q Poll, old []byte) []byte{
		"replay":         func(_ *rig, _ Poll, old []byte) []byte { return old },
		"untrusted key":  func(r *rig, _ Poll, _ []byte) []byte { r.signWith(must(seal.GenerateSigningKey())); return nil },
		"platform":       func(r *rig, _ Poll, _ []byte) []byte { r.stored.Platform = zoneID; return nil },
		"foreign record": func(r *rig, _ Poll, _ []byte) []byte { r.stored.Records[0].Platform = zoneID; return nil },
		"old epoch":      func(r *rig, _ Poll, _ []byte) []byte { r.stored.Epoch--; return nil },
		"skipped record": func(r *rig, q Poll, _ []byte) []byte {
			q.After.Sequence++
			return must(r.feed.Poll(t.Context(), q))
		},
		"old record in a new batch": func(r *rig, q Poll, old []byte) []byte {
			fresh := must(r.feed.Poll(t.Context(), q))
			return append(fresh[:bytes.IndexByte(fresh, '\n')], old[bytes.IndexByte(old, '\n'):]...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.write("a", "old")
			old := must(r.feed.Poll(t.Context(), Poll{Nonce: "earlier"}))
			r.write("a", "current")
			r.receive(1)
			r.write("a", "next")
			r.fetch = func(ctx context.Context, q Poll) ([]byte, error) {
				if response := tamper(r, q, old); response != nil {
					return response, nil
				}
				return r.feed.Poll(ctx, q)
			}
			_, err := r.Sync(t.Context())
			if _, ok := errors.AsType[*seal.Refusal](err); !ok || r.Status().Failures != 1 {
				t.Errorf("got %v and %+v, want one refusal", err, r.Status())
			}
			r.want("a", "current")
		})
	}
}

func TestRestoreDoesNotMoveBackwards(t *testing.T) {
	r := newRig(t)
	r.write("a", "old")
	backup := slices.Clone(r.stored.Records)
	r.write("a", "current")
	r.receive(1)
	r.restart()
	r.stored.Records, r.stored.Epoch, r.sequence = backup, 3, 1
	r.feed.Observe(3, 1)
	r.receive(1)
	r.want("a", "current")
	r.write("a", "next")
	r.receive(1)
	r.restart()
	r.want("a", "next")
}

func TestKeyRotationReplacesStoredSignatures(t *testing.T) {
	r, next := newRig(t), must(seal.GenerateSigningKey())
	for i := range MaxBatch + 1 {
		r.write(fmt.Sprint(i), "value")
	}
	r.receive(MaxBatch + 1)
	r.restart(next.Public())
	r.signWith(next)
	r.receive(MaxBatch + 1)
	r.restart()
	r.want("0", "value")
	r.receive(0)
}

func TestDamagedJournal(t *testing.T) {
	for name, tc := range map[string]struct {
		damage  func([]byte) []byte
		a       string
		refetch uint64
	}{
		"altered record":     {func(b []byte) []byte { b[20] ^= 1; return b }, "", 2},
		"altered position":   {func(b []byte) []byte { b[len(b)-5] ^= 1; return b }, "1", 2},
		"interrupted append": {func(b []byte) []byte { return b[:len(b)-5] }, "1", 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			for _, name := range []string{"a", "b"} {
				r.write(name, "1")
				r.receive(1)
			}
			must(0, os.WriteFile(r.journalPath(), tc.damage(must(os.ReadFile(r.journalPath()))), 0o600))
			r.restart()
			r.want("a", tc.a)
			r.want("b", "1")
			r.receive(tc.refetch)
			r.restart()
			r.want("a", "1")
			r.receive(0)
		})
	}
}

func TestUnusableRecordKeepsPreviousValue(t *testing.T) {
	r := newRig(t)
	r.write("a", "good")
	r.receive(1)
	r.write("a", "unusable")
	r.write("b", "good")
	r.receive(2)
	if s := r.Status(); len(s.Unusable) != 1 {
		t.Errorf("got %+v, want one unusable item", s)
	}
	r.rejected = "nothing"
	r.restart()
	r.want("a", "good")
	r.want("b", "good")
	r.receive(2)
	r.want("a", "unusable")
}

func TestDiskFailureAndCompaction(t *testing.T) {
	r := newRig(t)
	must(0, os.Mkdir(r.journalPath(), 0o700))
	r.write("a", "1")
	if _, err := r.Sync(t.Context()); err == nil {
		t.Error("the failed write was not reported")
	}
	r.want("a", "1")
	must(0, os.Remove(r.journalPath()))
	r.receive(0)
	r.restart()
	r.want("a", "1")
	for range journalSlack {
		r.write("a", "2")
		r.receive(1)
	}
	if lines := bytes.Count(must(os.ReadFile(r.journalPath())), []byte("\n")); lines > journalSlack+2 {
		t.Errorf("the journal has %d lines", lines)
	}
}

func TestRunFollowsAndExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.write("a", "1")
		r.receive(1)
		r.cfg.Wait = time.Minute
		go r.Run(t.Context())
		synctest.Wait()
		r.write("a", "2")
		synctest.Wait()
		r.want("a", "2")
		<-time.After(2 * time.Hour)
		synctest.Wait()
		r.want("a", "")

		// A node without records keeps polling, because no snapshot announces DNS keys.
		r.write("a", "3")
		<-time.After(time.Minute)
		r.want("a", "3")
	})
}

func TestKeyRotationAfterRestore(t *testing.T) {
	r, next := newRig(t), must(seal.GenerateSigningKey())
	r.write("a", "old")
	backup, retired := slices.Clone(r.stored.Records), r.key.Public()
	r.write("a", "current")
	r.receive(1)
	r.stored.Records = backup
	r.signWith(next)
	for _, records := range []uint64{1, 0} {
		r.restart(retired)
		r.replica.compact = true
		r.receive(records)
		r.want("a", "current")
	}
	r.restart()
	r.want("a", "old")
}

func TestFailedDownloadDoesNotSettle(t *testing.T) {
	r := newRig(t)
	r.fetch = func(context.Context, Poll) ([]byte, error) { return nil, errors.New("unavailable") }
	if _, err := r.Sync(t.Context()); err == nil || r.Status().Settled {
		t.Errorf("got %v and %+v", err, r.Status())
	}
	r.fetch = nil
	if r.receive(0); !r.Status().Settled {
		t.Error("not settled after a complete download")
	}
}

func TestStartWithWrongIdentityKeepsStoredRecords(t *testing.T) {
	r := newRig(t)
	r.write("a", "good")
	r.receive(1)
	r.rejected = "good"
	r.restart()
	r.receive(1)
	r.rejected = "nothing"
	r.restart()
	r.want("a", "good")
}
