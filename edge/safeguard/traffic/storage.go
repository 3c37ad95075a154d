package traffic

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/safeguard/learned"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
)

const (
	// storeInterval is the least time between two writes of the lists. Large ones wait longer, so that
	// they write no more than storeRate bytes a second.
	storeInterval = 30 * time.Second
	storeRate     = 32 << 10
)

// ListStore keeps the learned lists of a Recorder in a node's state directory. No failure of the disk
// affects anything but the lists.
type ListStore struct {
	Recorder *Recorder
	Dir      *durable.Dir
	Live     func() *edge.View
	Logger   *slog.Logger

	loaded  bool
	stored  ListVersion
	due     time.Time
	failing bool
}

// Load reads the stored lists, unless the node has no configuration yet or has read them.
func (s *ListStore) Load() {
	view := s.Live()
	if s.loaded || view == nil {
		return
	}
	s.loaded, s.due = true, s.Recorder.now().Add(storeInterval)
	data, err := s.Dir.Read(learned.FileName, 2*MaxLearnedMemory)
	if err == nil {
		err = RestoreLists(s.Recorder, view, data)
	} else if !errors.Is(err, fs.ErrNotExist) {
		s.Recorder.listDrops.Add(1) // the file may hold what a zone has asked to delete
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.Logger.Info("some learned checks could not be read; the node learns them again from traffic", "file", learned.FileName, "error", err)
	}
}

// Run stores the lists when they have changed, and once more when ctx is done.
func (s *ListStore) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			s.Load() // the node may have had no configuration at the last tick
			s.store()
			return
		case <-idle.After(sweepInterval):
		}
		s.Load()
		dropped := VersionOfLists(s.Recorder).Drops != s.stored.Drops
		if dropped || !s.Recorder.now().Before(s.due) {
			s.store()
		}
	}
}

func (s *ListStore) store() {
	version := VersionOfLists(s.Recorder)
	if !s.loaded || version == s.stored {
		return
	}
	data := EncodeLists(s.Recorder)
	s.due = s.Recorder.now().Add(max(storeInterval, time.Duration(len(data)/storeRate)*time.Second))
	err := s.Dir.Write(learned.FileName, data)
	if err == nil {
		s.stored, s.failing = version, false
		return
	}
	// Deleting needs no space, and a zone's wish to be forgotten counts for more than the other lists.
	if version.Drops != s.stored.Drops && s.Dir.Remove(learned.FileName) == nil {
		s.stored.Drops = version.Drops
	}
	if !s.failing {
		s.Logger.Warn("cannot store the learned checks, so a restart would lose the newest; free space in the state directory", "error", err)
	}
	s.failing = true
}
