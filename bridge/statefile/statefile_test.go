package statefile

import (
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestSlowDiskBlocksFewThreads(t *testing.T) {
	realWriters, realWrite := writers, writeFile
	defer func() { writers, writeFile = realWriters, realWrite }()
	synctest.Test(t, func(t *testing.T) {
		const sessions = 200
		var started atomic.Int32
		diskResponds := make(chan struct{})
		writers = make(chan struct{}, cap(writers)) // synctest.Wait needs a channel of its own bubble
		writeFile = func(string, []byte, fs.FileMode) error {
			started.Add(1)
			<-diskResponds
			return nil
		}

		dir := t.TempDir()
		for i := range sessions {
			f := File[int]{Path: filepath.Join(dir, fmt.Sprint(i)), Log: slog.Default()}
			go f.Save(i)
		}
		synctest.Wait()
		if got := int(started.Load()); got != cap(writers) {
			t.Errorf("%d writes wait for the disk, want %d", got, cap(writers))
		}
		close(diskResponds)
		synctest.Wait()
		if got := started.Load(); got != sessions {
			t.Errorf("wrote %d files, want %d", got, sessions)
		}
	})
}
