package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// measureHeap shows whether a connection keeps the configuration of its time alive. It opens WebSockets
// without edits, and then as many again with an edit after each.
func (r *changeRun) measureHeap(m editMethod) error {
	v := r.startVisitors()
	defer v.leave()
	revision := 0
	edit := func() error {
		revision++
		_, err := r.edit(m, revision, 0)
		return err
	}
	socketAndEdit := func() error {
		if err := v.openSocket(); err != nil {
			return err
		}
		return edit()
	}
	phases := []struct {
		name  string
		times int
		step  func() error
	}{
		{"edits that fill the caches", 100, edit},
		{"WebSockets", r.edits, v.openSocket},
		{"WebSockets and edits", r.edits, socketAndEdit},
	}
	usedAt := time.Now()
	for _, phase := range phases {
		for range phase.times {
			if err := phase.step(); err != nil {
				return err
			}
			if time.Since(usedAt) > 2*time.Minute { // a node closes a WebSocket that is idle for five
				usedAt = time.Now()
				v.cutSockets()
			}
		}
		live, err := r.liveHeapMiB()
		if err != nil {
			return err
		}
		fmt.Printf("  %s: %.1f MiB of live heap after %d %s\n", m.name, live, phase.times, phase.name)
	}
	fmt.Printf("  %d of %d requests failed, %d reconnections, %d WebSockets cut\n",
		v.failed.Load(), v.requests.Load(), v.reconnections.Load(), v.cutSockets())
	return nil
}

// liveHeapMiB returns the server's heap after two collections. The second empties each sync.Pool.
func (r *changeRun) liveHeapMiB() (float64, error) {
	var profile []byte
	for range 2 {
		resp, err := http.Get("http://" + r.admin + "/debug/pprof/heap?gc=1&debug=1")
		if err != nil {
			return 0, err
		}
		profile, err = io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil {
			return 0, err
		}
	}
	_, rest, _ := strings.Cut(string(profile), "# HeapAlloc =")
	var size float64
	if _, err := fmt.Sscan(rest, &size); err != nil {
		return 0, fmt.Errorf("read HeapAlloc from the heap profile: %w", err)
	}
	return size / (1 << 20), nil
}
