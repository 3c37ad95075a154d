package function

import (
	"runtime"
	"testing"
)

// start disables the disk cache, with the lock held, if it cannot be opened.
func TestPruneWhileDiskCacheIsDisabled(t *testing.T) {
	for range 20 {
		e := newEngine(t, Config{Dir: t.TempDir()})
		done := make(chan error)
		e.mu.Lock()
		go func() { done <- e.Prune() }()
		runtime.Gosched()
		e.disk = nil
		e.mu.Unlock()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
}
